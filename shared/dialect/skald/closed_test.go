package skald_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// tellClosed does what the brake does when it closes the relay for ten hours, and returns the end.
func (h *household) tellClosed() time.Time {
	until := h.now.Add(10 * time.Hour)
	h.must(skald.New(h.r, skald.Options{Limits: skald.DefaultLimits()}).TellClosed(h.t.Context(), h.now, until))
	h.runJobs()
	return until
}

// addComputers schedules the sweeps of n other namespaces, each several times, as connections on Lambda do.
func (h *household) addComputers(n int) {
	for i := range 10 * n {
		_, err := h.table.Write(h.t.Context(), core.DueOp(h.now.Add(time.Duration(i)*time.Second), fmt.Sprintf("skald/%064x", i%n)))
		h.must(err)
	}
}

func (h *household) addBrowsers(n int) {
	for _, p := range h.addPhones(n) {
		h.openApp(p)
	}
}

func TestWhoIsToldThatTheRelayIsClosed(t *testing.T) {
	for _, c := range []struct {
		name    string
		prepare func(*household)
		want    int
	}{
		{"one browser", func(*household) {}, 1},
		{"native apps", func(h *household) { h.addPhones(2) }, 1},
		{"a published agent", func(h *household) { h.runAgent(false) }, 1},
		{"two pairings with one subscription", func(h *household) { h.visit(h.addPhones(1)[0], subscriptionOf(h.phone)) }, 1},
		{"admitted in both ways", func(h *household) { h.admitBySetting(); h.admitByCommand() }, 1},
		{"30 browsers", func(h *household) { h.addBrowsers(29) }, 30},
		{"31 browsers", func(h *household) { h.addBrowsers(30) }, 0},
		{"100 computers", func(h *household) { h.addComputers(99) }, 1},
		{"101 computers", func(h *household) { h.addComputers(100) }, 0},
		{"the setting names one of 101", func(h *household) { h.addComputers(100); h.admitBySetting() }, 1},
		{"the operator has admitted one of 101", func(h *household) { h.addComputers(100); h.admitByCommand() }, 1},
		{"suspended", func(h *household) { h.must(h.r.Groups.Suspend(h.t.Context(), h.id(), true)) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHousehold(t, skald.DefaultLimits(), false)
			c.prepare(h)
			h.runJobs()
			h.pushes = nil
			h.tellClosed()
			if len(h.pushes) != c.want {
				t.Errorf("%d pushes were sent, want %d", len(h.pushes), c.want)
			}
		})
	}
}

func TestTheNoticeOfAClosedRelayIsRepeatedWithOneID(t *testing.T) {
	h := newHousehold(t, skald.DefaultLimits(), false)
	h.failures = []error{errors.New("the push service is down")}
	until := h.tellClosed()
	if len(h.pushes) != 2 {
		t.Fatalf("%d pushes were sent, want a failed one and its repeat", len(h.pushes))
	}
	for _, p := range h.pushes {
		var got struct {
			Wake        bool
			ID          string
			ClosedUntil int64 `json:"closed_until"`
		}
		h.must(json.Unmarshal(p.Payload, &got))
		if !got.Wake || got.ID != fmt.Sprint(h.now.UnixMilli()) || got.ClosedUntil != until.UnixMilli() {
			t.Errorf("the push is %s, want a wake with the beginning as its id, and the end", p.Payload)
		}
		if p.Platform != push.Web || p.TTL != 10*time.Hour {
			t.Errorf("the push is for %v with the TTL %v, want a Web Push that ends with the brake", p.Platform, p.TTL)
		}
	}
}

func TestTheNoticeOfAClosedRelayEndsWithTheBrake(t *testing.T) {
	h := newHousehold(t, skald.DefaultLimits(), false)
	h.must(skald.New(h.r, skald.Options{Limits: skald.DefaultLimits()}).TellClosed(t.Context(), h.now, h.now.Add(time.Hour)))
	h.beatUntil(h.now.Add(time.Hour))
	h.runJobs()
	if len(h.pushes) > 0 {
		t.Errorf("%d pushes were sent after the relay has opened, want none", len(h.pushes))
	}
}
