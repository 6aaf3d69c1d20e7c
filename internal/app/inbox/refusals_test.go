package inbox_test

import (
	"testing"
	"time"

	"blindpost/internal/app/inbox"
)

// refusedList is a machine whose phone has asked for the list, and whose relay refuses each live message.
type refusedList struct {
	*inbox.Machine
	now   time.Time
	phone inbox.Key
}

func newRefusedList() *refusedList {
	r := &refusedList{now: time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC), phone: inbox.Key{1}}
	r.Machine = inbox.NewMachine(inbox.Config{RunID: "run"}, r.now)
	r.SetPhones([]inbox.Key{r.phone})
	r.Connected(r.now, inbox.Link{})
	r.requestList()
	return r
}

func (r *refusedList) requestList() {
	r.Receive(r.now, inbox.Payload{From: r.phone, Kind: "inbox_request", Time: r.now, Live: true, Body: []byte(`{}`)})
}

// run returns how many messages leave in this time. lose is told of each.
func (r *refusedList) run(d time.Duration, lose func(time.Time)) (sent int) {
	for end := r.now.Add(d); r.now.Before(end); r.now = r.now.Add(time.Second) {
		for range r.Step(r.now).Send {
			sent++
			lose(r.now)
		}
	}
	return sent
}

func TestARefusedListSlowsDownUntilThePhoneGetsThrough(t *testing.T) {
	r := newRefusedList()
	if got := r.run(100*time.Second, r.RateLimited); got != 10 {
		t.Errorf("the first 100 s have %d lists, want 10", got)
	}
	if got := r.run(time.Hour+15*time.Second, r.RateLimited); got != 61 {
		t.Errorf("the next hour has %d lists, want one a minute", got)
	}
	r.requestList()
	if got := r.run(time.Second, func(time.Time) {}); got != 1 {
		t.Errorf("a request that has passed the quota gets %d lists at once, want 1", got)
	}
}

func TestALostListKeepsItsPace(t *testing.T) {
	r := newRefusedList()
	if got := r.run(10*time.Minute, r.LiveLost); got != 60 {
		t.Errorf("ten minutes have %d lists, want one in 10 s", got)
	}
}

// bytes-per-day can refuse a long list and still let a short notification pass.
func TestARefusedListLeavesTurnsToTheOutbox(t *testing.T) {
	r := newRefusedList()
	r.run(10*time.Minute, r.RateLimited)
	if _, err := r.Notify(r.now, time.Time{}, inbox.Notification{Body: "short"}, inbox.Options{Queue: true}); err != nil {
		t.Fatal(err)
	}
	for end := r.now.Add(time.Minute); !r.now.After(end); r.now = r.now.Add(time.Second) {
		for _, msg := range r.Step(r.now).Send {
			if !msg.Live {
				return
			}
			r.RateLimited(r.now)
		}
	}
	t.Error("a queued notification has not left within a minute")
}
