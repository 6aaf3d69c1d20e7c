package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/bubble"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// An alarm is a dead man's switch. The agent sets it with a delay and one encrypted message (a "copy") for
// each phone, and renews it by setting it again (a "check-in"). If the delay passes, the relay stores and
// pushes the copies.

// alarmLateness is the longest that an alarm may take to fire after its delay; see docs/app/alarms-reference.md.
const alarmLateness = 4 * time.Minute

func newAlarm(name int, delay time.Duration, m rawpeer.Content, phones ...*member) *skaldpb.Alarm {
	a := &skaldpb.Alarm{Id: fmt.Appendf(nil, "%016d", name), DelaySeconds: uint32(delay / time.Second), Label: rawpeer.Random(40)}
	for _, phone := range phones {
		a.Copies = append(a.Copies, m.To(phone.Pub).GetMessage())
	}
	return a
}

func (a *ackingPeer) alarmCommand(command *skaldpb.AlarmCommand, want string) []*skaldpb.Alarm {
	a.w.T.Helper()
	entry := &skaldpb.Entry{Frame: &skaldpb.RelayFrame{AlarmCommand: command}}
	return a.exchange(a.wrap(entry), want)[0].GetAnswer().GetAlarms().GetAlarms()
}

func (a *ackingPeer) setAlarm(alarm *skaldpb.Alarm, want string) {
	a.w.T.Helper()
	a.alarmCommand(&skaldpb.AlarmCommand{Set: alarm}, want)
}

// namespaceWithAlarm returns a namespace whose agent has set one alarm and disconnected, and the
// alarm's message.
func (w *world) namespaceWithAlarm(delay time.Duration) (*namespace, rawpeer.Content) {
	h, agent := w.ackingNamespace(1)
	m := w.message(200)
	agent.setAlarm(newAlarm(1, delay, m, h.phones[0]), "ok")
	agent.close()
	return h, m
}

// wantRingAfter expects no push for d, and then one within alarmLateness.
func (w *world) wantRingAfter(d time.Duration) {
	w.T.Helper()
	w.Sleep(d)
	w.wantPushCount(0)
	w.Sleep(alarmLateness)
	w.wantPushCount(1)
}

func TestAlarm_FiresOnceWhenTheCheckInsStop(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		var last rawpeer.Content
		for range 12 {
			w.Sleep(5 * time.Minute)
			last = w.message(200)
			agent.setAlarm(newAlarm(1, 15*time.Minute, last, h.phones[0]), "ok")
		}
		agent.close()
		w.wantRingAfter(15 * time.Minute)
		w.Sleep(time.Hour)
		w.wantPushCount(0)
		w.WantAgrees()
		phone := h.phones[0].connect()
		phone.WantMessages(h.agent, last)
		phone.wantNothing()
	})
}

func TestAlarm_DowntimeDoesNotCount(t *testing.T) {
	for name, c := range map[string]struct{ delay, before, after time.Duration }{
		"a long delay goes on":          {2 * time.Hour, time.Hour, time.Hour},
		"a long delay ends with grace":  {time.Hour, 59 * time.Minute, 15 * time.Minute},
		"a short delay begins all over": {10 * time.Minute, 9 * time.Minute, 10 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				w.namespaceWithAlarm(c.delay)
				w.Sleep(c.before)
				w.Crash()
				w.Sleep(3 * bubble.Day)
				w.Open()
				w.wantRingAfter(c.after)
			})
		})
	}
}

func TestAlarm_SurvivesABackupAndAMove(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true // a relay that starts from a backup warns of an unclean shutdown
		h, m := w.namespaceWithAlarm(time.Hour)
		w.Sleep(30 * time.Minute)
		restored := rig.DataDir(t)
		backup, err := os.OpenFile(filepath.Join(restored, standalone.DatabaseFile), os.O_CREATE|os.O_WRONLY, 0o600)
		w.must(err)
		_, err = w.operator().Storage.Backup(t.Context(), backup)
		w.must(err)
		w.must(backup.Close())
		home := w.Cfg.DataDir
		w.Cfg.DataDir = restored
		w.Restart()
		w.Shutdown(0)

		w.Sleep(bubble.Day)
		move := standalone.Move{DataDir: restored, Other: mem.New(time.Now), Now: time.Now, Progress: func(string, int, int) {}}
		_, err = move.Out(t.Context())
		w.must(err)
		w.must(os.Remove(filepath.Join(home, standalone.DatabaseFile)))
		move.DataDir = home
		_, err = move.In(t.Context())
		w.must(err)
		w.Cfg.DataDir = home
		w.Open()
		w.wantRingAfter(30 * time.Minute)
		h.phones[0].connect().WantMessages(h.agent, m)
	})
}

// During a deployment an older release's sweeper may delete the item that schedules the alarms, mistaking it
// for that of a deleted namespace. The next check-in must recreate it.
func TestAlarm_ACheckInRestoresTheSweepersEntry(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWithAlarm(time.Hour)
		_, err := w.Node.Database().Write(t.Context(), table.Op{Action: table.Delete, Key: table.Key{Partition: "due", Sort: "000000000000/skald/alarms"}})
		w.must(err)
		w.Sleep(5 * time.Minute)
		h.agent.connectAcking().setAlarm(newAlarm(1, time.Hour, w.message(10), h.phones[0]), "ok")
		w.wantRingAfter(time.Hour)
	})
}

func TestAlarm_KeepsItsNamespace(t *testing.T) {
	inShortDays(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWithAlarm(10 * shortDay)
		w.wantRingAfter(10 * shortDay)
		w.Sleep(6 * shortDay)
		if g, err := w.operator().Show(t.Context(), admin.Request{ID: id(h)}); err != nil || g.Waiting != 1 {
			t.Fatalf("Show after the alarm fired = %+v, %v, want the namespace with one waiting message", g, err)
		}
		w.Sleep(2 * shortDay)
		w.Shutdown(0)
		if left := w.Stored(); slices.ContainsFunc(left, func(key string) bool { return !strings.Contains(key, "alarms") }) || len(left) != 2 {
			t.Errorf("the stored keys after the namespace expired are %q, want only the two global items of the alarms", left)
		}
	})
}

func TestAlarm_ARevocationDeletesTheCopy(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		agent.setAlarm(newAlarm(1, time.Hour, w.message(1000), h.phones...), "ok")
		both := w.used(h, "stored-bytes")
		agent.exchange(agent.wrap(authorizeEntry(h.phones[0])), "ok")
		if one := w.used(h, "stored-bytes"); both < 2000 || one > both-1000 {
			t.Errorf("stored bytes went from %d to %d, want one of two copies of 1000 bytes to be freed", both, one)
		}
		agent.setAlarm(newAlarm(2, time.Hour, w.message(10), h.phones[1]), "not_found")
		agent.close()
		w.wantRingAfter(time.Hour)
	})
}

func TestAlarm_Bounds(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		agent.setAlarm(newAlarm(0, 59*time.Second, w.message(10), phone), "bad_request")
		agent.setAlarm(newAlarm(0, 36*bubble.Day, w.message(10), phone), "bad_request")
		agent.setAlarm(newAlarm(0, time.Hour, w.message(10)), "bad_request")
		agent.setAlarm(newAlarm(0, time.Hour, w.message(25<<10), phone), "payload_too_large")
		agent.alarmCommand(&skaldpb.AlarmCommand{Cancel: []byte("short")}, "bad_request")
		w.Sleep(time.Minute)
		for name := range 50 {
			agent.setAlarm(newAlarm(name, time.Hour, w.message(10), phone), "ok")
		}
		another := newAlarm(50, time.Hour, w.message(10), phone)
		agent.setAlarm(another, "queue_full")
		agent.setAlarm(newAlarm(7, time.Hour, w.message(10), phone), "ok")
		agent.alarmCommand(&skaldpb.AlarmCommand{Cancel: newAlarm(7, 0, rawpeer.Content{}).GetId()}, "ok")
		agent.setAlarm(another, "ok")
		if all := agent.alarmCommand(&skaldpb.AlarmCommand{}, "ok"); len(all) != 50 {
			t.Errorf("the relay lists %d alarms, want 50", len(all))
		}
		phone.connectAcking().alarmCommand(&skaldpb.AlarmCommand{}, "bad_request")
	})
}

func TestAlarm_CountsInTheQuotas(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.SetQuota("stored-bytes=3000,messages-per-day=3")
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		agent.setAlarm(newAlarm(1, time.Hour, w.message(2000), phone), "ok")
		agent.setAlarm(newAlarm(2, time.Hour, w.message(1000), phone), "queue_full")
		agent.exchange(agent.wrap(stored(phone, w.message(1000), 1, 0)), "queue_full")
		agent.setAlarm(newAlarm(1, time.Hour, w.message(2000), phone), "ok")
		agent.setAlarm(newAlarm(1, time.Hour, w.message(2000), phone), "ok")
		agent.setAlarm(newAlarm(1, time.Hour, w.message(2000), phone), "queue_full")
		agent.close()
		w.wantRingAfter(time.Hour)
	})
}

// A refused renewal would ring the alarm of a computer that is alive.
func TestAlarm_IsRenewedBeyondADailyQuota(t *testing.T) {
	for _, c := range []struct {
		name, limit  string
		delay, pause time.Duration
	}{
		{"messages-per-day", "1", 20 * time.Minute, time.Minute},
		{"messages-per-day", "1", 2 * time.Minute, 30 * time.Second},
		{"bytes-per-day", "2000", 20 * time.Minute, time.Minute},
	} {
		t.Run(fmt.Sprint(c.name, " ", c.delay), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				w.SetQuota(c.name + "=" + c.limit)
				h, agent := w.ackingNamespace(1)
				checkIn := func(name, size int) *skaldpb.Alarm { return newAlarm(name, c.delay, w.message(size), h.phones[0]) }
				wantRefusal := func(alarm *skaldpb.Alarm, more string) {
					t.Helper()
					entry := &skaldpb.Entry{Frame: &skaldpb.RelayFrame{AlarmCommand: &skaldpb.AlarmCommand{Set: alarm}}}
					got := agent.exchange(agent.wrap(entry), "queue_full")[0].GetAnswer().GetError().GetMessage()
					if want := "the quota " + c.name + " is used up until midnight UTC" + more; got != want {
						t.Errorf("the refusal says %q, want %q", got, want)
					}
				}
				agent.setAlarm(checkIn(1, 1500), "ok")
				for i := range 5 {
					w.Sleep(c.pause - 2*time.Second)
					wantRefusal(checkIn(1, 1500), ", and the alarm has just been renewed, so it stays as it is")
					w.Sleep(2 * time.Second)
					agent.setAlarm(checkIn(1, 1500+i), "ok")
				}
				wantRefusal(checkIn(2, 1500), "")
				w.wantRingAfter(c.delay)
				wantRefusal(checkIn(1, 1500), "") // each arming can deliver a message
			})
		})
	}
}

func TestAlarm_InAFullMailbox(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		routine := stored(h.phones[0], w.message(10), 1, 0)
		routine.Expendable = true
		kept := w.message(10)
		agent.exchange(agent.wrap(routine, stored(h.phones[1], kept, 2, 0)), "ok", "ok")
		m := w.message(200)
		agent.setAlarm(newAlarm(1, time.Hour, m, h.phones...), "ok")
		agent.close()
		w.Pushes.Take()
		w.wantRingAfter(time.Hour)
		w.Sleep(time.Hour)
		w.wantPushCount(0)

		// The other copy waits for room.
		second := h.phones[1].connect()
		second.WantMessages(h.agent, kept)
		w.Sleep(10 * time.Minute)
		second.WantMessages(h.agent, m)
		h.phones[0].connect().WantMessages(h.agent, m)
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}

func TestAlarm_WaitsWhileItsNamespaceIsSuspended(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWithAlarm(time.Minute)
		_, err := w.operator().Suspend(t.Context(), admin.Request{ID: id(h)})
		w.must(err)
		w.Sleep(time.Hour)
		w.wantPushCount(0)
		_, err = w.operator().Resume(t.Context(), admin.Request{ID: id(h)})
		w.must(err)
		w.Sleep(15*time.Minute + alarmLateness)
		w.wantPushCount(1)
	})
}

func TestAlarm_TheNextCheckInSaysOnceThatItIsBack(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		app := d.app()
		service := inbox.Of(d.Inbox)
		service.Remember(map[inbox.Key][]string{d.Phones()[0].Key: append([]string{"alarms"}, inboxtest.NoteFeatures...)}, nil)
		var backs atomic.Int64
		checkIn := func(at time.Time) {
			kept, err := service.CheckIn(t.Context(), inbox.CheckIn{Name: "nas", Within: time.Hour, Text: "Is it on?", At: at}, inbox.Options{})
			if err != nil {
				t.Error(err)
			}
			if kept.Silence.ID != 0 {
				backs.Add(1)
			}
		}
		checkIn(time.Now().Add(-20 * time.Minute)) // an outage has held it up
		w.wantRingAfter(40 * time.Minute)
		w.Sleep(time.Hour)
		all, err := service.Alarms(w.within(time.Minute), inbox.Options{})
		if err != nil || len(all) != 1 || all[0].Name != "nas" || !all[0].Rung || time.Since(all[0].LastHeard).Round(time.Minute) != 124*time.Minute {
			t.Fatalf("Alarms = %+v, %v, want only nas, rung and last heard 124 minutes ago", all, err)
		}
		var five sync.WaitGroup
		for range 5 {
			five.Go(func() { checkIn(time.Now()) })
		}
		five.Wait()
		checkIn(time.Now())
		if backs.Load() != 1 {
			t.Errorf("%d check-ins have ended the silence, want 1", backs.Load())
		}
		app.wake()
		if got := app.read(); !slices.Equal(got, []string{"It was silent for 1h44m."}) {
			t.Errorf("the phone has %q, want one notification about a silence of 1h44m", got)
		}
	})
}

// Each namespace has all the alarms that it may have, and they are more than a sweep reads at a time.
func TestAlarm_ManyFireInOneSweep(t *testing.T) {
	shortform.Skip(t)
	const namespaces, each = 17, 50
	inBubble(t, func(_ *testing.T, w *world) {
		for range namespaces {
			h, agent := w.ackingNamespace(1)
			for name := range each {
				agent.setAlarm(newAlarm(name, time.Minute, w.message(10), h.phones[0]), "ok")
			}
			agent.close()
		}
		w.Sleep(3 * time.Minute)
		w.wantPushCount(namespaces * each)
		w.WantAgrees()
	})
}
