package wiring_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/base/backoff"
)

// Throttled invocations use up the deliveries of ten frames, and then the table is slow. None has failed, so none may
// be given up.
func TestFramesThatOnlyWaitedArrive(t *testing.T) {
	for _, latency := range []time.Duration{400 * time.Millisecond, time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var throttles atomic.Int64
				var slow atomic.Bool
				h := openInBubble(t, inprocess.Options{
					OnInvoke: func(i *inprocess.Invocation) ([]byte, error) {
						if len(i.Batch) > 0 && throttles.Add(-1) >= 0 {
							return nil, errors.New("throttled")
						}
						return i.Run()
					},
					OnCall: func(ctx context.Context, c inprocess.Call, do func() error) error {
						if c.Service == inprocess.ServiceTable && slow.Load() {
							_ = backoff.Sleep(ctx, latency)
						}
						return do()
					},
				})
				agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
				agent := h.agent(agentKey)
				h.pair(agent, phoneKey)
				time.Sleep(5 * time.Second)
				agent.messagesSoFar() // confirms the ClientPaired, so that no job remains to be throttled
				time.Sleep(3 * time.Minute)

				throttles.Store(stackspec.IngressAttempts)
				slow.Store(true)
				var texts []string
				for n := range 10 {
					texts = append(texts, fmt.Sprint(n))
					agent.message(phoneKey, texts[n], false)
				}
				time.Sleep(15 * time.Minute)
				slow.Store(false)
				if got, want := h.client(phoneKey, agentKey.Namespace()).messagesSoFar(), strings.Join(texts, " "); got != want {
					t.Errorf("the phone got %q, want %q", got, want)
				}
			})
		})
	}
}
