package scenarios

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
)

func admission(mode string, admitted ...string) func(*standalone.Config) {
	return func(c *standalone.Config) {
		c.Limits.Relay.Admission = core.Admission{Modes: core.ParseModes("list", "skald="+mode), Admitted: admitted}
	}
}

// setAdmission reloads the admission settings, as SIGHUP does.
func (w *world) setAdmission(mode string, admitted ...string) {
	admission(mode, admitted...)(&w.Cfg)
	w.Node.SetLimits(w.Cfg.Limits)
}

func (w *world) asking() []admin.Asking {
	w.T.Helper()
	all, err := w.operator().Asking(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	return all
}

// In the mode ask, the agent of a new namespace gets a retryable refusal and is listed for the
// operator. It connects once the operator has admitted it. Existing namespaces are not affected.
func TestAdmission_Ask(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		old, agent := w.namespaceWith(1)
		w.setAdmission("ask")
		h := w.namespace()
		for range 3 {
			h.agent.authenticate().wantRefusal("rate_limited")
			w.Sleep(time.Minute)
		}
		other := w.namespace()
		other.agent.authenticate().wantRefusal("rate_limited")
		asking := w.asking()
		if len(asking) != 2 || asking[1].ID != id(h) || asking[1].Times != 3 || asking[1].From == "" || asking[1].Last.Sub(*asking[1].First) != 2*time.Minute {
			t.Errorf("Asking = %+v, want two entries, the second with 3 attempts over 2 minutes", asking)
		}
		if _, err := w.operator().Admit(t.Context(), admin.Request{ID: h.ns.Hex()[:12], Label: "Ana's boat"}); err != nil {
			t.Fatal(err)
		}
		if left := w.asking(); len(left) != 1 || left[0].ID != id(other) {
			t.Errorf("Asking after Admit = %+v, want only the other namespace", left)
		}
		a := h.agent.connect()
		h.pair(a, h.phone())
		h.phones[0].connect()
		a.WantOnline(h.phones[0])
		if done, err := w.operator().Admit(t.Context(), admin.Request{ID: "s"}); err == nil {
			t.Errorf("Admit of the protocol's first letter admitted %s, want an error", done.ID)
		}
		if _, err := w.operator().Admit(t.Context(), admin.Request{ID: id(h)}); err != nil { // keeps the label
			t.Fatal(err)
		}
		if g, err := w.operator().Show(t.Context(), admin.Request{ID: id(h)}); err != nil || g.Label != "Ana's boat" {
			t.Errorf("Show = %+v, %v, want the label to be kept", g, err)
		}
		other.agent.authenticate().wantRefusal("rate_limited")

		agent.wantNothing()
		w.Restart()
		for _, m := range []*member{old.agent, old.phones[0], h.agent} {
			m.connect().close()
		}
		// An expired namespace counts as new, and only one of these two was admitted.
		w.Sleep(8 * 24 * time.Hour)
		h.agent.connect()
		old.agent.authenticate().wantRefusal("rate_limited")
	})
}

// In the mode list, only namespaces that the settings name or the operator admits may connect.
// Refused ones are not listed.
func TestAdmission_List(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		later := w.namespace()
		never := w.namespace()
		w.setAdmission("list", id(h))
		h.agent.connect()
		later.agent.authenticate().wantRefusal("rate_limited")
		never.agent.authenticate().wantRefusal("rate_limited")
		if all := w.asking(); len(all) > 0 {
			t.Errorf("Asking = %+v, want none", all)
		}
		if _, err := w.operator().Admit(t.Context(), admin.Request{ID: id(later)}); err != nil {
			t.Fatal(err)
		}
		later.agent.connect()
		if _, err := w.operator().Forget(t.Context(), admin.Request{ID: id(later)}); err != nil {
			t.Fatal(err)
		}
		later.agent.authenticate().wantRefusal("rate_limited")
		if _, err := w.operator().Admit(t.Context(), admin.Request{ID: "xyz"}); err == nil {
			t.Error("Admit of an invalid id succeeded, want an error")
		}
		w.setAdmission("open")
		never.agent.connect()
	})
}

// Unknown agents with ever new ids fill neither the memory nor the log, and cause no database write.
func TestAdmission_ManyAsk(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("ask")
		w.Node.StopSweep() // it writes now and then
		file := func() []byte {
			b, err := os.ReadFile(filepath.Join(w.Cfg.DataDir, standalone.DatabaseFile))
			if err != nil {
				t.Fatal(err)
			}
			return b
		}
		before := file()
		for range 250 {
			w.namespace().agent.authenticate().wantRefusal("rate_limited")
		}
		if all := w.asking(); len(all) != 200 {
			t.Errorf("%d are remembered, want the last 200", len(all))
		}
		if n := bytes.Count(w.Log.Bytes(), []byte("an unknown client was refused")); n != 60 {
			t.Errorf("the log has %d lines about them, want 60 a minute", n)
		}
		if !bytes.Equal(file(), before) {
			t.Error("a refusal has written to the database")
		}
	}, func(c *standalone.Config) {
		c.Limits.Relay.ConnectionsPerIP = 0
		c.Limits.Relay.ConnectionsPerSite = 0
	})
}
