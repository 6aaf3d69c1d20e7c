package scenarios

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
		h, agent := w.namespaceWith(1)
		other, _ := w.namespaceWith(0)
		a := w.operator()
		ctx := t.Context()
		w.wantNoSecrets(a.Admit(ctx, admin.Request{ID: id(h), Label: "family"}))
		want := admin.Found{ID: id(h), Label: "family", Peer: h.phones[0].id()}
		for _, typed := range []string{"family", strings.ToUpper(id(h)), strings.ToUpper(h.ns.Hex()[:12])} {
			if got, err := a.Find(ctx, admin.Request{ID: typed, Peer: strings.ToUpper(want.Peer[:12])}); err != nil || got != want {
				t.Errorf("Find(%q) = %+v, %v, want %+v", typed, got, err, want)
			}
		}
		if admitted, err := a.Admitted(ctx); err != nil || len(admitted) > 0 {
			t.Errorf("Admitted = %+v, %v, want none, because the namespace has connected", admitted, err)
		}

		// A label is ambiguous if two namespaces have it.
		w.wantNoSecrets(a.Admit(ctx, admin.Request{ID: id(other), Label: "family"}))
		_, err := a.Forget(ctx, admin.Request{ID: "family"})
		if !errors.Is(err, admin.ErrMany) || !strings.Contains(err.Error(), id(h)) || !strings.Contains(err.Error(), id(other)) {
			t.Errorf("Forget of a shared label = %v, want ErrMany with both ids", err)
		}

		// A label takes precedence over a prefix of another's id.
		w.wantNoSecrets(a.Admit(ctx, admin.Request{ID: id(other), Label: h.ns.Hex()[:8]}))
		if got, err := a.Find(ctx, admin.Request{ID: h.ns.Hex()[:8]}); err != nil || got.ID != id(other) {
			t.Errorf("Find of a label that is also a prefix = %+v, %v, want %s", got, err, id(other))
		}

		// A peer's prefix needs eight characters too.
		if _, err := a.Revoke(ctx, admin.Request{ID: id(h), Peer: want.Peer[:7]}); !errors.Is(err, admin.ErrNobody) {
			t.Errorf("Revoke by seven characters = %v, want ErrNobody", err)
		}
		agent.wantNothing()

		// A complete id takes precedence over a label.
		w.wantNoSecrets(a.Admit(ctx, admin.Request{ID: id(other), Label: id(h)}))
		if g, err := a.Show(ctx, admin.Request{ID: id(h)}); err != nil || g.ID != id(h) {
			t.Errorf("Show by the complete id = %s, %v, want %s", g.ID, err, id(h))
		}
		if done, err := a.Forget(ctx, admin.Request{ID: "family"}); err != nil || done.ID != id(h) {
			t.Errorf("Forget by label = %s, %v, want %s", done.ID, err, id(h))
		}
		if left, err := a.List(ctx); err != nil || len(left) != 1 || left[0].ID != id(other) {
			t.Errorf("List = %+v, %v, want only the other namespace", left, err)
		}
	})
}

// After a crash the members still name their old connections, which Check must not report.
func TestAdmin_CheckAfterACrash(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.namespaceWith(1)
		w.Settle()
		w.Crash()
		if c, err := standalone.CheckStopped(t.Context(), w.Cfg.DataDir, time.Now); err != nil || c.Items < 3 || len(c.Faults) > 0 {
			t.Errorf("CheckStopped = %+v, %v, want at least 3 items and no faults", c, err)
		}
		w.Open()
	})
}
