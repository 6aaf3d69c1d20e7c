package inbox_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// tracing is a transport that lists what Run does with it.
type tracing struct {
	accepting
	steps []string
}

func (tr *tracing) note(step string) { tr.steps = append(tr.steps, step) }

func (tr *tracing) Gather() func() {
	tr.note("gather")
	return func() { tr.note("done") }
}

func (tr *tracing) Submit(ctx context.Context, m *inbox.Message) func() inbox.Result {
	tr.note("submit")
	return tr.accepting.Submit(ctx, m)
}

// A slow disk would delay whatever the transport holds back during a save.
func TestTheMessagesOfAStepAreGatheredWithoutItsSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &tracing{}
		s := inbox.NewService(inbox.Config{}, transport)
		s.Keep(inbox.Snapshot{}, func(inbox.Snapshot) error {
			transport.note("save")
			return nil
		})
		s.Remember(map[inbox.Key][]string{{1}: inboxtest.GuardFeatures, {2}: inboxtest.GuardFeatures}, nil)
		s.Update(func(m *inbox.Machine, now time.Time) { m.Connected(now, inbox.Link{}) })
		go func() { _ = s.Notify(t.Context(), inbox.Notification{Title: "Done"}, inbox.Options{}) }()
		synctest.Wait()
		s.AfterSending(func() { transport.note("after") })
		go s.Run(t.Context())
		synctest.Wait()
		want := []string{"save", "gather", "submit", "submit", "done", "after"}
		if got := transport.steps; len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
			t.Errorf("Run did %q, want it to begin with %q", got, want)
		}
	})
}
