package stories

import (
	"errors"
	"strings"
	"testing"
	"time"

	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

func TestAdmin_LabelsAndUpperCase(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.householdWith(1)
		other, _ := w.householdWith(0)
		a, ctx := w.operator(), t.Context()
		w.wantSilent(a.Admit(ctx, admin.Request{ID: id(h), Label: "family"}))
		want := admin.Found{ID: id(h), Label: "family", Peer: h.phones[0].id()}
		for _, typed := range []string{"family", strings.ToUpper(id(h)), strings.ToUpper(h.ns.Hex()[:12])} {
			if got, err := a.Find(ctx, admin.Request{ID: typed, Peer: strings.ToUpper(want.Peer[:12])}); err != nil || got != want {
				t.Errorf("%s is %+v: %v", typed, got, err)
			}
		}
		if admitted, err := a.Admitted(ctx); err != nil || len(admitted) > 0 {
			t.Errorf("listed as not connected: %+v, %v", admitted, err)
		}

		// A label that two have, and one that is also the beginning of another's id.
		for _, label := range []string{"family", h.ns.Hex()[:8]} {
			w.wantSilent(a.Admit(ctx, admin.Request{ID: id(other), Label: label}))
			_, err := a.Forget(ctx, admin.Request{ID: label})
			if !errors.Is(err, admin.ErrMany) || !strings.Contains(err.Error(), id(h)) || !strings.Contains(err.Error(), id(other)) {
				t.Errorf("forget %s: %v", label, err)
			}
		}
		agent.wantNothing()

		// No label hides a whole id.
		w.wantSilent(a.Admit(ctx, admin.Request{ID: id(other), Label: id(h)}))
		if g, err := a.Show(ctx, admin.Request{ID: id(h)}); err != nil || g.ID != id(h) {
			t.Errorf("the whole id is %s: %v", g.ID, err)
		}
		if done, err := a.Forget(ctx, admin.Request{ID: "family"}); err != nil || done.ID != id(h) {
			t.Errorf("forgot %s: %v", done.ID, err)
		}
		if left, err := a.List(ctx); err != nil || len(left) != 1 || left[0].ID != id(other) {
			t.Errorf("left are %+v: %v", left, err)
		}
	})
}

// After a crash the members still name their connections. That is no fault.
func TestAdmin_CheckAfterACrash(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.householdWith(1)
		w.Settle()
		w.Crash()
		if c, err := standalone.CheckStopped(t.Context(), w.Cfg.DataDir, time.Now); err != nil || c.Items < 3 || len(c.Faults) > 0 {
			t.Errorf("%+v, %v", c, err)
		}
		w.Open()
	})
}
