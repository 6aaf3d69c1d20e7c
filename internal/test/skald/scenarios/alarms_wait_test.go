package scenarios

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// A message expires after a week. These tests cover the renewals by which the message of an alarm waits for longer, until
// its phone reads it or its computer checks in.

func keepNamespaces(c *standalone.Config) { c.Limits.Skald.NamespaceTTL = 0 }

// runBrieflyAfter stops the relay for a time, and then runs it for a few sweeps. That takes far less real time than a
// relay that sweeps each minute.
func (w *world) runBrieflyAfter(down time.Duration, times int) {
	w.T.Helper()
	w.Loud = true // the relay warns that it was down
	for range times {
		w.Shutdown(0)
		w.Sleep(down - 2*time.Minute)
		w.Open()
		w.Sleep(2 * time.Minute)
	}
}

func TestAlarmWaits_WhileTheSilenceLasts(t *testing.T) {
	for _, repeat := range []time.Duration{0, time.Minute} {
		t.Run(fmt.Sprint(repeat), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.ackingNamespace(2)
				m := w.message(200)
				a := newAlarm(1, time.Minute, m, h.phones...)
				a.RepeatSeconds = uint32(repeat / time.Second)
				agent.setAlarm(a, "ok")
				agent.close()
				w.Sleep(20 * time.Minute)
				w.Pushes.Take()
				w.runBrieflyAfter(5*bubble.Day, 2)
				first := h.phones[0].connect()
				first.WantMessages(h.agent, m)
				w.Sleep(time.Minute)
				first.close()
				w.Crash() // the next start pushes for each message whose push has not expired
				w.Open()
				w.runBrieflyAfter(5*bubble.Day, 4)
				w.wantPushCount(0)
				w.WantAgrees()
				h.phones[1].connect().WantMessages(h.agent, m)
				h.phones[0].connect().wantNothing()
				w.Sleep(time.Minute)
				w.runBrieflyAfter(2*bubble.Day, 1)
				w.wantEmptySchedule()
			}, keepNamespaces)
		})
	}
}

func TestAlarmWaits_ForAYearAtMost(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		m := w.message(200)
		agent.setAlarm(newAlarm(1, time.Minute, m, h.phones...), "ok")
		agent.close()
		w.Sleep(time.Minute + alarmLateness)
		w.runBrieflyAfter(4*bubble.Day, 91)
		h.phones[0].connect().WantMessages(h.agent, m)
		w.runBrieflyAfter(bubble.Day+time.Hour, 1)
		h.phones[1].connect().wantNothing()
		w.wantEmptySchedule()
	}, keepNamespaces)
}

// The alert BlindpostMessageWaitsLong fires when the longest wait passes five days.
func TestAlarmWaits_WithoutHidingOtherMessages(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		wantLongestWait := func(want time.Duration) {
			t.Helper()
			if got, err := w.operator().LongestWait(t.Context()); err != nil || got.Round(time.Hour) != want {
				t.Errorf("LongestWait = %v, %v, want %v", got, err, want)
			}
		}
		h, agent := w.ackingNamespace(1)
		agent.setAlarm(newAlarm(1, time.Minute, w.message(200), h.phones...), "ok")
		agent.close()
		w.Sleep(time.Minute + alarmLateness)
		for range 2 {
			w.runBrieflyAfter(6*bubble.Day, 1)
			wantLongestWait(0)
		}

		sender := h.agent.connect()
		sender.post(h.phones[0], w.message(200))
		w.Sleep(time.Minute)
		sender.close()
		w.runBrieflyAfter(6*bubble.Day, 1)
		wantLongestWait(6 * bubble.Day)
		overview, err := w.operator().Overview(t.Context())
		w.must(err)
		if p := overview.Protocols[0]; p.Waiting != 2 || time.Since(*p.Oldest) < 18*bubble.Day {
			t.Errorf("the overview has %d messages since %v, want both, and the alarm's age", p.Waiting, p.Oldest)
		}
	}, keepNamespaces)
}

// The end of an alarm expires a week after the check-in or the cancellation, and the alarm must not outlive it.
func TestAlarmWaits_NoLongerThanItsEnd(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		agent.setAlarm(newAlarm(1, time.Minute, w.message(200), h.phones...), "ok")
		agent.setAlarm(newAlarm(2, time.Minute, w.message(200), h.phones...), "ok")
		agent.close()
		w.Sleep(time.Minute + alarmLateness)
		w.runBrieflyAfter(2*bubble.Day, 1)
		agent = h.agent.connectAcking()
		agent.setAlarm(newAlarm(1, 30*bubble.Day, w.message(200), h.phones...), "ok")
		agent.alarmCommand(&skaldpb.AlarmCommand{Cancel: newAlarm(2, 0, rawpeer.Content{}).GetId()}, "ok")
		agent.close()
		w.runBrieflyAfter(7*bubble.Day/2, 2)
		h.phones[0].connect().wantNothing()
	}, keepNamespaces)
}

func TestAlarmWaits_ObeysMessageTTL(t *testing.T) {
	for name, c := range map[string]struct {
		atFiring, later time.Duration
		// down is how long the relay is down after the first renewal was due.
		down  time.Duration
		waits bool
	}{
		"below a week":             {atFiring: 6 * bubble.Day, later: 6 * bubble.Day, down: 5 * bubble.Day},
		"lowered after the firing": {atFiring: 7 * bubble.Day, later: 6 * bubble.Day, down: 6 * bubble.Day},
		"above a week":             {atFiring: 30 * bubble.Day, later: 30 * bubble.Day, down: 27 * bubble.Day, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, m := w.namespaceWithAlarm(time.Minute)
				w.Sleep(time.Minute + alarmLateness)
				w.Cfg.Limits.Relay.MessageTTL = c.later
				w.runBrieflyAfter(2*bubble.Day, 1)
				w.runBrieflyAfter(c.down, 1)
				phone := h.phones[0].connect()
				if c.waits {
					phone.WantMessages(h.agent, m)
				}
				phone.wantNothing()
			}, keepNamespaces, func(cfg *standalone.Config) { cfg.Limits.Relay.MessageTTL = c.atFiring })
		})
	}
}

// One copy is stored at once, and the other when its phone has made room.
func TestAlarmWaits_AlsoIfOneMailboxWasFull(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		kept := w.message(10)
		agent.exchange(agent.wrap(stored(h.phones[1], kept, 1, 0)), "ok")
		m := w.message(200)
		agent.setAlarm(newAlarm(1, time.Minute, m, h.phones...), "ok")
		agent.close()
		w.Sleep(time.Minute + alarmLateness)
		second := h.phones[1].connect()
		second.WantMessages(h.agent, kept)
		w.Sleep(time.Second)
		second.close()
		w.Sleep(10 * time.Minute)
		w.runBrieflyAfter(5*bubble.Day, 3)
		for _, phone := range h.phones {
			phone.connect().WantMessages(h.agent, m)
		}
	}, keepNamespaces, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}

// The largest transactions are those of an alarm that repeats for the most phones.
func TestAlarmWaits_ForSixteenPhones(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(16)
		a := w.repeatingAlarm(1, h.phones...)
		agent.setAlarm(a, "ok")
		agent.close()
		w.Sleep(time.Minute + alarmLateness)
		w.runBrieflyAfter(4*bubble.Day, 2)
		if all, err := w.operator().Show(w.T.Context(), admin.Request{ID: id(h)}); err != nil || all.Waiting != 16 {
			w.T.Errorf("Show after eight days = %+v, %v, want 16 waiting messages", all, err)
		}
		h.agent.connectAcking().setAlarm(w.repeatingAlarm(1, h.phones...), "ok")
	}, keepNamespaces)
}

func TestAlarmWaits_AFullMailboxKeepsItsEnd(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		app := d.app()
		service := inbox.Of(d.Inbox)
		service.Remember(map[inbox.Key][]string{d.Phones()[0].Key: append([]string{"alarms"}, inboxtest.NoteFeatures...)}, nil)
		for _, pause := range []time.Duration{70 * time.Minute, time.Minute} {
			_, err := service.CheckIn(t.Context(), inbox.CheckIn{Name: "nas", Within: time.Hour, At: time.Now()}, inbox.Options{})
			w.must(err)
			w.Sleep(pause)
		}
		for i := range 5 {
			w.must(service.Notify(w.within(time.Minute), inbox.Notification{Body: fmt.Sprint(i)}, inbox.Options{}))
			w.Sleep(time.Minute)
		}
		app.wake()
		if got := app.read(); !slices.Contains(got, "It was silent for 1h10m.") {
			t.Errorf("the phone has %q, want the end of the alarm among them", got)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 4 })
}
