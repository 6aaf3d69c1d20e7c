package wiring_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// An agent that sets ReportPushes is told the outcome of the push for each message to an offline phone: accepted, no
// token, or refused by SNS.
func TestAgentLearnsThatAPushHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused atomic.Bool
		h := openInBubble(t, inprocess.Options{OnCall: func(_ context.Context, c inprocess.Call, do func() error) error {
			if c.Service == inprocess.ServicePush && refused.Load() {
				return &types.PlatformApplicationDisabledException{}
			}
			return do()
		}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var last atomic.Value
		keepReport := func(_ context.Context, e skald.Event) {
			if report, ok := e.(skald.PushReport); ok {
				last.Store(report)
			}
		}
		dial := skald.DialOptions{HTTPClient: h.Client()}
		agent, err := skald.NewAgent(skald.AgentConfig{
			URL: h.URL(), ReportPushes: true,
			Store: &skald.MemoryStore{}, Dial: dial, OnEvent: keepReport,
		})
		must(t, err)
		go agent.Run(ctx)
		must(t, agent.WaitConnected(ctx))
		if !agent.ReportsPushes() {
			t.Error("ReportsPushes() = false, want true")
		}

		for _, tt := range []struct {
			token   string
			refused bool
			outcome skald.PushOutcome
			reason  string
		}{
			{"first-token", false, skald.PushAccepted, ""},
			{"", false, skald.PushNoToken, ""},
			{"second-token", true, skald.PushFailed, "PlatformApplicationDisabled"},
		} {
			phone, err := skald.NewClient(skald.ClientConfig{
				DeviceToken: tt.token, Platform: skald.PlatformAndroid,
				Store: &skald.MemoryStore{}, Dial: dial,
			})
			must(t, err)
			code, err := agent.StartPairing(ctx, time.Minute)
			must(t, err)
			must(t, phone.Pair(ctx, code.QR))
			time.Sleep(time.Second)
			key := phone.Identity().PublicKey()
			must(t, agent.ApproveUncompared(ctx, key))

			refused.Store(tt.refused)
			payload, err := agent.NewPayload("note", map[string]string{"text": "hello"})
			must(t, err)
			must(t, agent.Send(ctx, key, payload, false))
			time.Sleep(time.Second)
			if want := (skald.PushReport{Client: key, Outcome: tt.outcome, Reason: tt.reason}); last.Load() != want {
				t.Errorf("after Send to a sleeping phone the report is %v, want %v", last.Load(), want)
			}
		}
	})
}
