package costrun

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	sk "blindpost/shared/client/skald"
)

// A question waits behind a mailbox that is full of notifications. The times are those of the model, on a fake clock.
// README.md has the logged figures.
func TestQuestionBehindABacklog(t *testing.T) {
	alone := timeToCard(t, 0)
	behind := timeToCard(t, 199)
	ratio := behind.Seconds() / alone.Seconds()
	t.Logf("a card takes %v alone, and %v behind 199 notifications: %.2f times as long", alone, behind, ratio)
	if ratio > 2.5 {
		t.Errorf("a backlog makes a card take %.2f times as long, want at most 2.5", ratio)
	}
}

func timeToCard(t *testing.T, backlog int) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		s := openVariant(t, 1, 0, nil, variant{timed: true, memory: tunedMemory, sharedProcessor: true})
		heard := make(chan sk.Message, 16)
		h := s.newHousehold(0, func() func(context.Context, sk.Event) {
			stored := 0
			return func(_ context.Context, e sk.Event) {
				m, ok := e.(sk.Message)
				if ok && !m.Live {
					stored++
				}
				if ok && (m.Live || stored > backlog) {
					heard <- m
				}
			}
		})
		for range backlog + 1 {
			h.sendToPhone(h.phones[0], promptTitleBytes, false)
			time.Sleep(2 * time.Second) // within the rate limit
		}
		idle()
		took = h.openCard(heard)
		h.end()
		time.Sleep(time.Minute)
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	return took
}
