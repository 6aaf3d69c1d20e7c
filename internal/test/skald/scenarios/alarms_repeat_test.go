package scenarios

import (
	"bytes"
	"testing"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
)

// An alarm is a dead man's switch: unless the agent renews it in time, the relay's sweep, which runs each
// minute, stores a message for each phone and pushes it. These tests cover alarms that repeat that push up to
// ten times.

const repeatInterval = 5 * time.Minute

// repeatingAlarm returns an alarm that first fires at the third sweep.
func (w *world) repeatingAlarm(name int, phones ...*member) *skaldpb.Alarm {
	a := newAlarm(name, time.Minute, w.message(200), phones...)
	a.RepeatSeconds = uint32(repeatInterval / time.Second)
	return a
}

// wantPushesIn sleeps for d, and expects n pushes in that time.
func (w *world) wantPushesIn(d time.Duration, n int) {
	w.T.Helper()
	w.Sleep(d)
	w.wantPushCount(n)
}

func (w *world) wantEmptySchedule() {
	w.T.Helper()
	w.wantNoEntries(table.Query{Partition: "alarms", Prefix: "due/"})
}

// wantNoRingScheduled allows the renewals of unread copies, which sort last.
func (w *world) wantNoRingScheduled() {
	w.T.Helper()
	w.wantNoEntries(table.Query{Partition: "alarms", Prefix: "due/", Before: "due/renewal/"})
}

func (w *world) wantNoEntries(q table.Query) {
	w.T.Helper()
	left, err := table.QueryAll(w.T.Context(), w.Node.Database(), q)
	if err != nil || len(left) > 0 {
		w.T.Errorf("the schedule has %d entries: %v; want none", len(left), err)
	}
}

func TestAlarm_RepeatsTenTimesAtItsInterval(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		m := w.message(200)
		a := newAlarm(1, time.Minute, m, h.phones[0])
		for _, a.RepeatSeconds = range []uint32{59, 12*3600 + 1} {
			agent.setAlarm(a, "bad_request")
		}
		a.RepeatSeconds = 60
		if kept := agent.alarmCommand(&skaldpb.AlarmCommand{Set: a}, "ok"); kept[0].GetRepeatSeconds() != 60 {
			t.Errorf("setting the alarm returned %v, want an interval of 60 seconds", kept)
		}
		agent.close()
		w.Sleep(3 * time.Minute)
		first := w.Pushes.Take()[0]
		for i := range 10 {
			w.wantPushesIn(59*time.Second, 0)
			w.Sleep(time.Second)
			got := w.Pushes.Take()
			if len(got) != 1 || !bytes.Equal(got[0].Payload, first.Payload) || got[0].TTL > time.Minute {
				t.Fatalf("repeat %d is %+v, want one push with the first payload and a TTL of at most 1m", i+1, got)
			}
		}
		w.wantNoRingScheduled()
		w.wantPushesIn(10*time.Minute, 0)
		w.WantAgrees()
		phone := h.phones[0].connect()
		phone.WantMessages(h.agent, m)
		phone.wantNothing()
	})
}

func TestAlarm_WhatEndsTheRepeatsOfTwoPhones(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*world, *namespace)
		left int // how many phones still get repeats afterwards
	}{
		"one opens the app": {left: 1, do: func(w *world, h *namespace) {
			phone := h.phones[0].connect()
			w.Sleep(time.Minute)
			phone.close()
		}},
		"one is removed": {left: 1, do: func(_ *world, h *namespace) {
			agent := h.agent.connectAcking()
			agent.exchange(agent.wrap(authorizeEntry(h.phones[0])), "ok")
		}},
		"a check-in": {do: func(w *world, h *namespace) {
			h.agent.connectAcking().setAlarm(newAlarm(1, time.Hour, w.message(10), h.phones...), "ok")
		}},
		"a cancellation": {do: func(w *world, h *namespace) {
			h.agent.connectAcking().alarmCommand(&skaldpb.AlarmCommand{Cancel: w.repeatingAlarm(1).GetId()}, "ok")
			w.wantEmptySchedule()
		}},
		"a suspension": {do: func(w *world, h *namespace) {
			_, err := w.operator().Suspend(w.T.Context(), admin.Request{ID: id(h)})
			w.must(err)
		}},
		"an outage, which is not made up for": {left: 2, do: func(w *world, _ *namespace) {
			w.Loud = true // the relay warns of its absence
			w.Shutdown(0)
			w.Sleep(time.Hour)
			w.Open()
			w.wantPushesIn(repeatInterval-time.Minute, 0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.ackingNamespace(2)
				agent.setAlarm(w.repeatingAlarm(1, h.phones...), "ok")
				agent.close()
				w.wantPushesIn(3*time.Minute+repeatInterval, 4)
				c.do(w, h)
				w.wantPushesIn(repeatInterval, c.left)
				w.wantPushesIn(repeatInterval, c.left)
			})
		})
	}
}

// A phone that is listed in RingOnce gets no repeats, and one with a full mailbox gets no push. Neither stops
// the first phone's repeats.
func TestAlarm_RepeatsBesideAnOldAppAndAFullMailbox(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(3)
		agent.exchange(agent.wrap(stored(h.phones[2], w.message(10), 1, 0)), "ok")
		a := w.repeatingAlarm(1, h.phones...)
		a.RingOnce = [][]byte{a.GetCopies()[1].GetPeer()}
		agent.setAlarm(a, "ok")
		agent.close()
		w.Pushes.Take()
		w.wantPushesIn(3*time.Minute, 2)
		w.wantPushesIn(12*repeatInterval, 10)
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}

func TestAlarm_EachRepeatCountsAsAMessage(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.SetQuota("messages-per-day=3")
		h, agent := w.ackingNamespace(1)
		agent.setAlarm(w.repeatingAlarm(1, h.phones[0]), "ok")
		agent.close()
		w.wantPushesIn(3*time.Minute, 1)
		w.wantPushesIn(4*repeatInterval, 2)
	})
}

// A sweep fires new alarms before it repeats old ones, even if the repeats were due earlier. Here the repeat
// is due three seconds before the sweep, and the other alarm one second before it.
func TestAlarm_AFirstRingGoesBeforeEarlierRepeats(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		agent.setAlarm(w.repeatingAlarm(1, h.phones[0]), "ok")
		agent.setAlarm(newAlarm(2, 389*time.Second, w.message(10), h.phones[0]), "ok")
		agent.close()
		w.wantPushesIn(2*time.Minute+repeatInterval, 1)
		// The first ring displaces the other alarm from the mailbox, so a repeat that comes after it finds nothing.
		w.wantPushesIn(time.Minute, 1)
		w.wantNoRingScheduled()
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}
