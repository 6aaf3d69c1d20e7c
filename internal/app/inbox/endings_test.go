package inbox_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// A notification of high priority overtakes others, but not an earlier one with its Replace key. That one would
// otherwise arrive later and replace it on the phone.
func TestAnAlarmDoesNotOvertakeTheProgressThatItReplaces(t *testing.T) {
	w, app, _ := scenario(t)
	w.setPage(app, closed)
	for _, n := range []inbox.Notification{
		{Body: "on its way"},
		{Body: "other"},
		{Body: "60%", Replace: "backup", Priority: inbox.PriorityLow},
		{Body: "FAILED", Replace: "backup", Priority: inbox.PriorityHigh},
	} {
		w.computer(func() {
			must(w.m.Notify(w.now, w.now.Add(time.Minute), n, inbox.Options{Phones: []inbox.Key{app.key}}))
		})
	}
	w.run(time.Minute)
	var got []string
	for _, h := range app.mailbox {
		got = append(got, must(inboxtest.ReadNotes(h.Kind, h.body))[0].Body)
	}
	if want := []string{"on its way", "60%", "FAILED", "other"}; !slices.Equal(got, want) {
		t.Errorf("the phone gets %q, want %q", got, want)
	}
}

func TestRequirePushFailsIfTheTimeEndsBeforeTheReport(t *testing.T) {
	for _, size := range []int{10, 5000} {
		w, app, _ := scenario(t)
		w.setPage(app, closed)
		app.subscribed = false
		c := w.notify(size, 2*latency+time.Millisecond, inbox.Options{RequirePush: true, Phones: []inbox.Key{app.key}})
		w.run(time.Minute)
		if !c.stored[app] || !errors.Is(c.Err, inbox.ErrCannotRing) {
			t.Errorf("%d bytes: stored %v, error %v; want it stored, and ErrCannotRing", size, c.stored[app], c.Err)
		}
	}
}

func TestALongNotificationThatHasSucceededRingsAfterAnOutage(t *testing.T) {
	w, app, _ := scenario(t)
	w.setPage(app, closed)
	c := w.notify(5000, time.Minute, inbox.Options{Phones: []inbox.Key{app.key}})
	w.run(2 * latency) // the relay has the text, and the preview has just left
	w.outage(30 * time.Second)
	w.run(2 * time.Minute)
	if !c.Done || c.Err != nil || c.rung[app].IsZero() {
		t.Errorf("notification: done %v, error %v, rung at %v; want a success that has rung", c.Done, c.Err, c.rung[app])
	}
}

func TestARequestFailsIfItIsRefusedForAllPhonesThatCanShowIt(t *testing.T) {
	w, app, _ := scenario(t)
	app.refusing = true
	c := w.askCard(inbox.Request{Card: card.Card{Type: card.Form, Title: "Which?"}}, time.Hour)
	w.run(time.Second)
	if !errors.Is(c.Err, errRefused) {
		t.Errorf("request: done %v, error %v, want errRefused", c.Done, c.Err)
	}
}

func TestARequestWhoseAnnouncementMayHaveArrivedSaysSo(t *testing.T) {
	w, app, _ := scenario(t)
	c := w.ask(inbox.PlainRequest{Text: "Run?"}, time.Minute, inbox.Options{Phones: []inbox.Key{app.key}})
	w.computer(func() { w.settle(w.held[0], inbox.Result{Err: errNoNetwork, Unknown: true}) })
	if !errors.Is(c.Err, errNoNetwork) || !errors.Is(c.Err, inbox.ErrUnknown) {
		t.Errorf("the request ended with %v (unknown: %v), want both errNoNetwork and ErrUnknown", c.Err, errors.Is(c.Err, inbox.ErrUnknown))
	}
}

func TestALostConnectionIsNotCalledARefusal(t *testing.T) {
	w, app, _ := scenario(t)
	c := w.notify(10, time.Minute, inbox.Options{Phones: []inbox.Key{app.key}})
	w.computer(func() { w.settle(w.held[0], inbox.Result{Err: inbox.ErrNotConnected, Unknown: true}) })
	if !errors.Is(c.Err, inbox.ErrUnknown) || len(c.Warnings) > 0 {
		t.Errorf("Notify ended with %v and the warnings %+v, want ErrUnknown and no warning", c.Err, c.Warnings)
	}
}
