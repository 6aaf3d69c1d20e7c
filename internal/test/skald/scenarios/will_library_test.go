package scenarios

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"blindpost/shared/client/skald"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// These tests run the Go library with a will against the binary. An endpoint records a will by its name, and an end as "".
const willName, willEnd = "offline", ""

// device is an agent of the library that can be started with another will.
type device struct {
	libAgent
	id string
}

func (w *world) device() *device {
	d := &device{libAgent: w.libAgent(w.binary())}
	d.id = "skald/" + d.Identity().Namespace().Hex()
	d.restartWith(willName)
	return d
}

// restartWith starts another process with the device's state. The name "" declares no will.
func (d *device) restartWith(name string) {
	d.stop()
	cfg := skald.AgentConfig{Config: d.config(d.dial), URL: "ws://localhost", Policy: skald.TrustRelay}
	if name != "" {
		cfg.Will = &skald.Will{After: willAfter, Body: map[string]string{"name": name}}
	}
	var err error
	d.Agent, err = skald.NewAgent(cfg)
	d.w.must(err)
	d.start()
}

func (d *device) start() {
	d.run(d.Run, d.WaitConnected)
	d.w.Sleep(time.Second)
}

// die stops the device until its will is overdue.
func (d *device) die() {
	d.stop()
	d.w.Sleep(willAfter + alarmLateness)
}

func (d *device) openPhone() libPhone {
	p := d.phone()
	p.wake()
	return p
}

func (d *device) wantShown(want *admin.Will) {
	d.w.T.Helper()
	g, err := d.w.operator().Show(d.w.T.Context(), admin.Request{ID: d.id})
	if err != nil || !reflect.DeepEqual(g.Will, want) {
		d.w.T.Errorf("Show = the will %+v, %v, want %+v", g.Will, err, want)
	}
}

func (d *device) takeFaults() []error {
	d.w.Settle()
	d.mu.Lock()
	defer d.mu.Unlock()
	faults := d.faults
	d.faults = nil
	return faults
}

func TestWill_ShowFollowsIt(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		d := w.device()
		d.wantShown(nil) // no phone would get it
		phone := d.openPhone()
		d.wantShown(&admin.Will{AfterSeconds: 180})
		d.die()
		d.wantShown(&admin.Will{AfterSeconds: 180, Fired: true})
		d.restartWith("changed")
		d.wantShown(&admin.Will{AfterSeconds: 180})
		d.die()
		d.restartWith("")
		d.wantShown(nil)
		d.die()
		phone.wantIDs([]string{willName, willEnd, "changed"})
		w.WantAgrees()
	})
}

func TestWill_FollowsThePhones(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.device()
		again, revoked := d.phone(), d.phone()
		w.must(d.Revoke(t.Context(), revoked.key))
		w.Sleep(time.Second)
		w.must(again.Pair(t.Context(), d.window())) // its mailbox is a new one
		w.Sleep(time.Second)
		d.die()
		again.wake()
		again.wantIDs([]string{willName})
	})
}

func TestWill_GoesToTheNewest16Phones(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.device()
		var phones []libPhone
		for range 17 {
			phones = append(phones, d.openPhone())
			w.Sleep(20 * time.Second) // within the limit on pairings
		}
		if faults := d.takeFaults(); len(faults) != 1 || !errors.Is(faults[0], skald.ErrWill) {
			t.Errorf("the faults are %v, want one with ErrWill", faults)
		}
		d.die()
		phones[0].wantIDs(nil)
		for _, p := range phones[1:] {
			p.wantIDs([]string{willName})
		}
	}, manyConnections)
}

func TestWill_IgnoresRestartsOfTheRelay(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.Loud = true // the relay warns of a crash, and of a long downtime
		d := w.device()
		phone := d.openPhone()
		for _, seconds := range []time.Duration{1, 60, 85, 100, 170, 3600} {
			for _, end := range []func(){func() { w.Shutdown(0) }, w.Crash} {
				end()
				w.Sleep(seconds * time.Second)
				w.Open()
				w.Sleep(willAfter + alarmLateness)
			}
		}
		phone.wantIDs(nil)
		d.die()
		phone.wantIDs([]string{willName})
	})
}

func TestWill_WaitsOutASuspension(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		alive, dead := w.device(), w.device()
		quiet, told := alive.phone(), dead.phone()
		dead.stop()
		for _, command := range []func(context.Context, admin.Request) (admin.Done, error){w.operator().Suspend, w.operator().Resume} {
			dead.wantShown(&admin.Will{AfterSeconds: 180})
			for _, d := range []*device{alive, dead} {
				_, err := command(t.Context(), admin.Request{ID: d.id})
				w.must(err)
			}
			w.Sleep(time.Hour)
		}
		quiet.wake()
		quiet.wantIDs(nil)
		told.wake()
		told.wantIDs([]string{willName})
	})
}

// A revocation, like the end of a suspension, restarts the lifetime of a namespace. Only the latter has kept the device out.
func TestWill_IgnoresARevocation(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.device()
		told, revoked := d.openPhone(), d.openPhone()
		d.stop()
		w.Sleep(time.Minute)
		_, err := w.operator().Revoke(t.Context(), admin.Request{ID: d.id, Peer: revoked.key.Hex()})
		w.must(err)
		w.Sleep(willAfter - time.Minute + alarmLateness)
		told.wantIDs([]string{willName})
	})
}

// The backup has a will that the phone has got since, and would drop as a copy.
func TestWill_IsReplacedAfterARestore(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true // a relay that starts from a backup warns of an unclean shutdown
		d := w.device()
		phone := d.openPhone()
		path := filepath.Join(w.Cfg.DataDir, standalone.DatabaseFile)
		backup, err := os.CreateTemp(w.Cfg.DataDir, "backup")
		w.must(err)
		_, err = w.operator().Storage.Backup(t.Context(), backup)
		w.must(errors.Join(err, backup.Close()))
		d.die()
		d.start()
		w.Shutdown(0)
		w.must(os.Rename(backup.Name(), path))
		w.Open()
		w.Sleep(time.Minute)
		d.die()
		phone.wantIDs([]string{willName, willEnd, willName})
	})
}

// A set leaves the entries of an earlier absence in the schedule.
func TestWill_ErasureLeavesNothing(t *testing.T) {
	for name, away := range map[string]time.Duration{"armed": 2 * time.Minute, "fired": willAfter + alarmLateness} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				d := w.device()
				d.phone()
				d.stop()
				w.Sleep(away)
				d.restartWith("changed")
				d.stop()
				_, err := w.operator().Forget(t.Context(), admin.Request{ID: d.id})
				w.must(err)
				if left := w.ItemsWith(d.id); len(left) > 0 {
					t.Errorf("after Forget, %v have the id", left)
				}
			})
		})
	}
}

// The return within the delay leaves an entry in the schedule, which would let an ordinary alarm pass the quota.
func TestWill_BeyondADailyQuota(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true // the relay warns of the quota
		w.SetQuota("messages-per-day=1")
		d := w.device()
		phone := d.openPhone()
		d.stop()
		w.Sleep(2 * time.Minute)
		d.restartWith("changed")
		if faults := d.takeFaults(); !errors.Is(errors.Join(faults...), skald.ErrWill) {
			t.Errorf("the faults are %v, want one with ErrWill", faults)
		}
		w.SetQuota("")
		w.Sleep(time.Minute)
		d.die()
		phone.wantIDs([]string{"changed"})
	})
}

func TestWill_AFullMailbox(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.device()
		full, other := d.phone(), d.openPhone()
		ids, receipts := d.submit(full, "reading ", 3)
		w.wantAccepted(receipts)
		d.die()
		d.start()
		w.Sleep(time.Hour)
		other.wantIDs([]string{willName, willEnd})
		if faults := d.takeFaults(); len(faults) != 1 || !skald.IsCode(faults[0], skald.CodeQueueFull) {
			t.Errorf("the faults are %v, want one for the refused end", faults)
		}
		d.die()
		full.wake()
		w.Sleep(7 * time.Minute)
		full.wantIDs(slices.Concat(ids, []string{willName}))
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 3 })
}
