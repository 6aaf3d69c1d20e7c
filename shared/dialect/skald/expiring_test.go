package skald_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"blindpost/internal/test/reach"
	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/push"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
)

func (h *household) wantPushDays(want ...int) {
	h.t.Helper()
	if got := h.pushDays(); !slices.Equal(got, want) {
		h.t.Errorf("the pushes were on the days %v, want %v", got, want)
	}
}

// sweepWhenTheWarningIsDue runs the first sweep of day 76, and leaves its jobs in the queue.
func (h *household) sweepWhenTheWarningIsDue() error {
	h.waitUntil(75)
	h.beatUntil(h.start.Add(76 * day))
	return h.r.Sweep(h.t.Context())
}

// onceAtWriteOf calls f in place of the next write of an attribute.
func (h *household) onceAtWriteOf(attribute string, f func(write func() error) error) {
	h.table.Around = func(s faulty.Step, do func() error) error {
		if s.Call != faulty.Write || s.Ops[0].Set[attribute].Kind() == 0 {
			return do()
		}
		h.table.Around = nil
		return f(do)
	}
}

func TestOpeningTheAppAfterAWarningKeepsThePairing(t *testing.T) {
	for _, distributed := range []bool{false, true} {
		h := newHousehold(t, skald.DefaultLimits(), distributed)
		h.waitUntil(89)
		h.wantPushDays(76)
		n := h.pushes[0]
		want := fmt.Sprintf(`{"ns":"%x","wake":true,"id":"%d","expiring":true,"title":"Boat","body":"Look here"}`, h.namespace(), h.start.UnixMilli())
		if string(n.Payload) != want || n.Token != subscriptionOf(h.phone) || n.Collapse != "" || n.TTL != 14*day {
			t.Errorf("the push is %s with the topic %q and a TTL of %v, want %s for the browser, no topic and 14 days", n.Payload, n.Collapse, n.TTL, want)
		}

		if !h.openApp(h.phone) || len(h.got[h.phone.conn]) != 1 {
			t.Errorf("the phone got %v, want AuthOk and no message", h.got[h.phone.conn])
		}
		if got := h.expiryDay(200); got != 89+90 {
			t.Errorf("deleted on day %d, want 90 days after the app was opened", got)
		}
		h.wantPushDays(76, 89+76)
		if bytes.Equal(h.pushes[1].Payload, n.Payload) {
			t.Error("the second warning has the id of the first, want another")
		}
	}
}

func TestOnlyAFewBrowsersAreWarned(t *testing.T) {
	for browsers, want := range map[int]int{10: 10, 11: 0} {
		h := newHousehold(t, skald.DefaultLimits(), false)
		const nativeApps = 3
		for _, p := range h.addPhones(nativeApps + browsers - 1)[nativeApps:] {
			h.openApp(p)
		}
		h.waitUntil(91)
		warned := map[string]bool{}
		for _, n := range h.pushes {
			if push.IsSubscription(n.Token) {
				warned[n.Token] = true
			}
		}
		if len(h.pushes) != want || len(warned) != want {
			t.Errorf("with %d browsers, %d pushes went to %d of them, want %d and %d", browsers, len(h.pushes), len(warned), want, want)
		}
	}
}

func TestAFailedWarningIsRepeated(t *testing.T) {
	busy := &push.Failure{Cause: push.Unavailable, After: day}
	unanswered := &push.Failure{Cause: push.Unavailable, MaybeSent: true}
	for name, c := range map[string]struct {
		failures []error
		days     []int
	}{
		"until it is accepted":           {[]error{busy, unanswered}, []int{76, 77, 78}},
		"until the subscription is gone": {[]error{busy, push.ErrTokenGone}, []int{76, 77}},
		"until the namespace expires":    {slices.Repeat([]error{busy}, 99), []int{76, 77, 78, 79, 81, 82, 83, 84, 86, 87, 88, 89}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t, skald.DefaultLimits(), false)
			h.failures = c.failures
			if got := h.expiryDay(100); got != 90 {
				t.Errorf("deleted on day %d, want 90", got)
			}
			h.wantPushDays(c.days...)
			if first, last := h.pushes[0], h.pushes[len(h.pushes)-1]; !bytes.Equal(first.Payload, last.Payload) {
				t.Errorf("the attempts are %s and %s, want one id", first.Payload, last.Payload)
			}
		})
	}
}

// The single binary keeps its jobs in memory, and SQS may deliver one twice.
func TestAWarningIsSentOnceWhateverBecomesOfItsJob(t *testing.T) {
	for copies, want := range map[int]int{0: 77, 2: 76} {
		h := newHousehold(t, skald.DefaultLimits(), true)
		h.must(h.sweepWhenTheWarningIsDue())
		h.jobs = slices.Repeat(h.jobs, copies)
		h.waitUntil(91)
		h.wantPushDays(want)
	}
}

func TestALateJobDoesNotWarnAPhoneThatHasReturned(t *testing.T) {
	h := newHousehold(t, skald.DefaultLimits(), true)
	h.must(h.sweepWhenTheWarningIsDue())
	h.openApp(h.phone)
	h.waitUntil(91)
	h.wantPushDays()
}

// A release that does not know the warning ignores its member in the job. It must neither fail nor ring.
func TestAWarningJobIsHarmlessWithoutItsNewMember(t *testing.T) {
	h := newHousehold(t, skald.DefaultLimits(), true)
	h.must(h.sweepWhenTheWarningIsDue())
	older, _, found := bytes.Cut(h.jobs[0].Body, []byte(`,"x":`))
	if !found {
		t.Fatalf("the job is %s, want the member x", h.jobs[0].Body)
	}
	h.jobs[0].Body = append(older, '}')
	h.waitUntil(91)
	h.wantPushDays(77)
}

func TestTwoSweepsAtOnceRequestOneWarning(t *testing.T) {
	reach.Want(t, "relay: another sweep has requested the warning")
	h := newHousehold(t, skald.DefaultLimits(), true)
	h.onceAtWriteOf(core.AttrWarnAgain, func(write func() error) error {
		h.must(h.r.Sweep(t.Context()))
		return write()
	})
	h.must(h.sweepWhenTheWarningIsDue())
	if len(h.jobs) != 1 {
		t.Errorf("%d jobs were sent, want 1", len(h.jobs))
	}
	h.waitUntil(80)
	if n := len(h.items("due")); n != 1 {
		t.Errorf("%d sweeps are scheduled, want 1", n)
	}
}

func TestAWarningSurvivesALostAnswer(t *testing.T) {
	reach.Want(t, "wake: lost answer in Warn", "wake: lost answer in recordWarned")
	for attribute, want := range map[string]int{core.AttrWarnAgain: 77, core.AttrWarned: 76} {
		h := newHousehold(t, skald.DefaultLimits(), true)
		lost := errors.New("the answer was lost")
		h.onceAtWriteOf(attribute, func(write func() error) error {
			h.must(write())
			reach.LostAnswer()
			return lost
		})
		if err := h.sweepWhenTheWarningIsDue(); !errors.Is(err, lost) {
			h.must(err)
		}
		h.waitUntil(91)
		h.wantPushDays(want)
	}
}

func TestAWarningDoesNotBringARemovedMemberBack(t *testing.T) {
	reach.Want(t, "relay: a member went during its warning")
	h := newHousehold(t, skald.DefaultLimits(), true)
	h.onceAtWriteOf(core.AttrWarned, func(write func() error) error {
		_, err := h.operator().Forget(t.Context(), admin.Request{ID: h.id()})
		h.must(err)
		return write()
	})
	h.waitUntil(77)
	if h.exists() {
		t.Error("an item of the namespace exists after Forget, want none")
	}
}

// Time in which the relay is down puts off the expiry, and so the warning too.
func TestTheWarningComesTwoWeeksAheadAfterAnOutage(t *testing.T) {
	for _, begins := range []int{10, 70} {
		h := newHousehold(t, skald.DefaultLimits(), false)
		h.waitUntil(begins)
		h.now = h.now.Add(30 * day)
		h.must(h.r.Beat(t.Context()))
		if got := h.expiryDay(130); got != 120 {
			t.Errorf("deleted on day %d, want 120", got)
		}
		h.wantPushDays(106)
	}
}

func TestASuspendedNamespaceIsNotWarned(t *testing.T) {
	h := newHousehold(t, skald.DefaultLimits(), false)
	_, err := h.operator().Suspend(t.Context(), admin.Request{ID: h.id()})
	h.must(err)
	h.waitUntil(91)
	h.wantPushDays()
}
