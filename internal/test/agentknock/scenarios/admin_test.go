package scenarios

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/relay/admin"
)

func (w *world) operator() *admin.Admin { return w.Node.Admin(nil) }

// operate runs an admin command and checks the count that it reports.
func (w *world) operate(do func(*admin.Admin) (admin.Done, error), count int) {
	w.T.Helper()
	done, err := do(w.operator())
	if err != nil || done.Count != count {
		w.T.Fatalf("the admin command reports a count of %d, want %d; error: %v", done.Count, count, err)
	}
}

// Suspending a device closes its and its clients' connections with 4004, and refuses new ones, even
// after a restart. Waiting messages are delivered after the operator resumes it.
func TestAdmin_Suspends(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		id := newID()
		deviceConn.Close()
		w.Settle()
		c.publish(m.ID, id)
		deviceConn, waited := device.open()
		if len(waited) == 0 {
			t.Fatal("no message waits for the device, want the request")
		}
		device.suspend(2)
		c.wantClosed(4004)
		deviceConn.wantClosed(4004)
		refused := func() {
			t.Helper()
			_, err := m.Dial(w.stepContext(), knockpeer.Options{})
			_, also := device.peer.Dial(w.stepContext(), knockpeer.Options{})
			for _, err := range []error{err, also, device.peer.Delete(w.stepContext())} { // deleting itself would let the device register again
				if refusal, ok := errors.AsType[*knockpeer.Refusal](err); !ok || refusal.Status != 403 {
					t.Errorf("refused with %v, want 403", err)
				}
			}
		}
		refused()
		w.Restart()
		refused()
		w.operate(func(a *admin.Admin) (admin.Done, error) {
			return a.Resume(t.Context(), admin.Request{ID: device.group()})
		}, 0)
		deviceConn, waited = device.open()
		if len(waited) == 0 {
			t.Error("the waiting request was lost during the suspension")
		}
		device.dial(m)
		deviceConn.wantNothing()
		log := string(w.Log.Bytes())
		for _, say := range []string{`"peer is active"`, `"role":"client","why":"suspended by the operator","code":4004`, `"role":"device","why":"closed"`} {
			if !strings.Contains(log, say) {
				t.Errorf("the log does not say %s", say)
			}
		}
	})
}

// A client that the operator revokes is out as if its device had revoked it.
func TestAdmin_Revokes(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		w.operate(func(a *admin.Admin) (admin.Done, error) {
			return a.Revoke(t.Context(), admin.Request{ID: device.group(), Peer: m.ID})
		}, 1)
		c.wantClosed(4003)
		if _, err := m.Dial(w.stepContext(), knockpeer.Options{}); err == nil {
			t.Error("a revoked client was admitted")
		}
		deviceConn.wantNothing()
		g, err := w.operator().Show(t.Context(), admin.Request{ID: device.group()})
		if err != nil || len(g.Who) != 2 || g.Who[1].State != "revoked" || g.Who[0].Connections != 1 {
			t.Errorf("Show = %+v, %v, want a connected device and a revoked client", g, err)
		}
	})
}

// Exchanges that the operator purges are over, for the client and for its device.
func TestAdmin_Purges(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		w.Settle()
		c := device.dial(m)
		id := newID()
		c.publish(m.ID, id)
		g, err := w.operator().Show(t.Context(), admin.Request{ID: device.group()})
		if err != nil || g.Waiting != 1 || g.Oldest == nil || time.Since(*g.Oldest) > time.Minute {
			t.Errorf("Show = %+v, %v, want one recent waiting message", g, err)
		}
		w.operate(func(a *admin.Admin) (admin.Done, error) {
			return a.Purge(t.Context(), admin.Request{ID: device.group()})
		}, 1)
		if _, waited := device.open(); len(waited) > 0 {
			t.Errorf("%v is delivered after it was purged", waited)
		}
		c.send(resume(m.ID, id))
		c.want(knockpeer.State)
	})
}

// A device that is forgotten is gone, with its clients.
func TestAdmin_Forgets(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		w.operate(func(a *admin.Admin) (admin.Done, error) {
			return a.Forget(t.Context(), admin.Request{ID: device.group()})
		}, 0)
		deviceConn.wantClosed(1000)
		c.wantClosed(4003)
		if left, err := w.operator().List(t.Context()); err != nil || len(left) > 0 {
			t.Errorf("List after Forget = %v, %v, want no group", left, err)
		}
		w.Sleep(w.Cfg.Limits.Agentknock.PairingTTL + time.Minute) // its rate counters and its recent pairing expire by themselves
		if left := w.ItemsWith(device.peer.ID); len(left) > 0 {
			t.Errorf("after Forget, the id is in the items %v, want none", left)
		}
	})
}

// A device has a generation and the events, but no total. A client that is active again has not paired again.
func TestAdmin_WhatAHostSees(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		all, err := w.operator().List(t.Context())
		if err != nil || all[0].Generation == "" || all[0].MessagesTotal != nil || all[0].Who[0].Role != "device" {
			t.Errorf("List = %+v, %v, want a generation, no total, and the device first", all, err)
		}
		for _, state := range []string{"suspended", "active", "revoked"} {
			deviceConn.send(knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: m.ID, State: state})
			deviceConn.want(knockpeer.ClientState)
		}
		_, err = w.operator().Forget(t.Context(), admin.Request{ID: device.group()})
		w.must(err)
		for _, event := range []string{"paired", "removed", "deleted"} {
			if n := bytes.Count(w.Log.Bytes(), []byte(`"event":"`+event+`"`)); n != 1 {
				t.Errorf("the log has the event %s %d times, want once", event, n)
			}
		}
	})
}

func (device *testDevice) group() string { return "agentknock/" + device.peer.ID }

func (device *testDevice) suspend(conns int) {
	device.w.T.Helper()
	device.w.operate(func(a *admin.Admin) (admin.Done, error) {
		return a.Suspend(device.w.T.Context(), admin.Request{ID: device.group()})
	}, conns)
}
