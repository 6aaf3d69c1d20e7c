package wiring_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// quietScenario is an agent that sends numbered messages to one phone.
type quietScenario struct {
	h     *stack
	agent *skald.Agent
	phone *skald.Client
	sent  []skald.Kind
}

func (s *quietScenario) send(options ...skald.SubmitOption) {
	t := s.h.t
	t.Helper()
	kind := skald.Kind(fmt.Sprint("note", len(s.sent)))
	receipt, err := s.agent.Submit(t.Context(), s.phone.Identity().PublicKey(), skald.Payload{Kind: kind}, options...)
	must(t, err)
	must(t, receipt.Wait(t.Context()))
	s.sent = append(s.sent, kind)
}

func (s *quietScenario) wantPushes(total int, after string) {
	s.h.t.Helper()
	time.Sleep(3 * time.Minute)
	if got := len(s.h.SNS.Pushes()); got != total {
		s.h.t.Errorf("%d pushes in all after %s, want %d", got, after, total)
	}
}

func TestQuietMessagesDoNotRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := quietScenario{h: openInBubble(t, inprocess.Options{})}
		var received []skald.Kind
		s.agent, s.phone = pairPhone(t.Context(), t, s.h, skald.Config{OnEvent: func(_ context.Context, e skald.Event) {
			if m, ok := e.(skald.Message); ok {
				received = append(received, m.Payload.Kind)
			}
		}})
		for range 21 {
			s.send(skald.Quiet)
		}
		s.wantPushes(0, "quiet messages")
		s.h.EndAll()
		s.send(skald.Quiet)
		s.wantPushes(0, "a reconnect")
		s.send()
		s.send(skald.Quiet)
		s.wantPushes(1, "an ordinary message between quiet ones")

		visit, leave := context.WithTimeout(t.Context(), time.Minute)
		defer leave()
		must(t, s.phone.Run(visit))
		if !slices.Equal(received, s.sent) {
			t.Errorf("the phone got %v, want %v", received, s.sent)
		}
	})
}

// A published app sends no acknowledgements, so the relay decides about its pushes in another way.
func TestQuietMessagesDoNotRingAPhoneThatHasLostItsNetwork(t *testing.T) {
	for name, isPublished := range map[string]bool{"our client": false, "a published app": true} {
		for _, pause := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprint(name, " with pauses of ", pause), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					// The sweeper's turn comes at a random time, and may remind the phone of the ordinary message.
					s := quietScenario{h: openInBubble(t, inprocess.Options{NoSchedule: true})}
					staysAway := skald.Backoff{Min: time.Hour, Max: time.Hour}
					s.agent, s.phone = pairPhone(t.Context(), t, s.h, skald.Config{DisableAcks: isPublished, Backoff: staysAway})
					go s.phone.Run(t.Context())
					time.Sleep(time.Minute)
					s.h.Vanish()
					for _, options := range [][]skald.SubmitOption{{skald.Quiet}, nil, {skald.Quiet}, {skald.Quiet}} {
						s.send(options...)
						time.Sleep(pause)
					}
					s.wantPushes(1, "an ordinary message between quiet ones")
					s.h.Fail(func(string) int { return http.StatusGone }) // API Gateway notices the loss
					s.wantPushes(1, "the end of the connection")
				})
			})
		}
	}
}
