package scenarios

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/relay"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// An id can be suspended before its first connection, however it is admitted.
func TestAdmission_SuspendedBeforeTheFirstConnection(t *testing.T) {
	for _, how := range []string{"ask", "open", "setting"} {
		t.Run(how, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h := w.namespace()
				a := w.operator()
				ctx := t.Context()
				r := admin.Request{ID: id(h)}
				if how == "setting" {
					w.setAdmission("ask", id(h))
				} else {
					w.setAdmission(how)
					w.wantNoSecrets(a.Admit(ctx, r))
				}
				w.wantNoSecrets(a.Suspend(ctx, r))
				h.agent.authenticate().wantRefusal("rate_limited")
				w.wantNoSecrets(a.Admit(ctx, r))
				w.Restart()
				a = w.operator()
				h.agent.authenticate().wantRefusal("rate_limited")
				if g, err := a.Show(ctx, r); err != nil || !g.Suspended || g.Peers != 0 {
					t.Errorf("Show = %+v, %v, want it suspended and without peers", g, err)
				}
				if asking := w.asking(); len(asking) > 0 {
					t.Errorf("Asking = %+v, want none", asking)
				}
				w.wantNoSecrets(a.Resume(ctx, r))
				h.agent.connect()
			})
		})
	}
}

// What a suspension stores must not keep an id in once it has left the setting admitted.
func TestAdmission_ASuspensionAdmitsNobody(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		connected, unconnected := w.namespace(), w.namespace()
		a := w.operator()
		ctx := t.Context()
		w.setAdmission("list", id(connected), id(unconnected))
		for _, r := range []admin.Request{{ID: id(connected)}, {ID: id(unconnected)}} {
			w.wantNoSecrets(a.Suspend(ctx, r))
			w.wantNoSecrets(a.Resume(ctx, r))
		}
		connected.agent.connect().close()
		w.setAdmission("list")
		connected.agent.authenticate().wantRefusal("rate_limited")
		unconnected.agent.authenticate().wantRefusal("rate_limited")
		if all, err := a.Admitted(ctx); err != nil || len(all) > 0 {
			t.Errorf("Admitted = %+v, %v, want none", all, err)
		}
		w.wantNoSecrets(a.Forget(ctx, admin.Request{ID: id(unconnected)}))
		if _, err := a.Show(ctx, admin.Request{ID: id(unconnected)}); !errors.Is(err, admin.ErrNobody) {
			t.Errorf("Show after Forget = %v, want ErrNobody", err)
		}
	})
}

func TestAdmission_ForgetEndsASuspensionWithTheAdmission(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		a := w.operator()
		ctx := t.Context()
		r := admin.Request{ID: id(h)}
		w.setAdmission("list")
		w.wantNoSecrets(a.Admit(ctx, r))
		w.wantNoSecrets(a.Suspend(ctx, r))
		w.wantNoSecrets(a.Forget(ctx, r))
		h.agent.authenticate().wantRefusal("rate_limited")
		if _, err := a.Resume(ctx, r); !errors.Is(err, admin.ErrNobody) {
			t.Errorf("Resume after Forget = %v, want ErrNobody", err)
		}
		w.wantNoSecrets(a.Admit(ctx, r))
		h.agent.connect()
	})
}

// A whole suspension runs before each step of a first connection in turn, and a whole connection before each step of a
// suspension.
func TestAdmission_ASuspensionThatRacesTheFirstConnectionHolds(t *testing.T) {
	var countdown atomic.Int64
	var second func()
	interleave := func(c *standalone.Config) {
		c.WrapCore = func(o *relay.Options) {
			o.Table = &faulty.Table{Table: o.Table, Around: func(_ faulty.Step, do func() error) error {
				if countdown.Add(-1) == 0 {
					second()
				}
				return do()
			}}
		}
	}
	inBubble(t, func(t *testing.T, w *world) {
		a := w.operator()
		for _, connectsFirst := range []bool{true, false} {
			for step, raced := int64(1), true; raced; step++ {
				h := w.namespace()
				r := admin.Request{ID: id(h)}
				w.wantNoSecrets(a.Admit(t.Context(), r))
				w.Settle()
				suspend := func() {
					if _, err := a.Suspend(t.Context(), r); err != nil {
						t.Errorf("Suspend at step %d = %v, want nil", step, err)
					}
				}
				connect := func() {
					h.agent.authenticate()
					w.Settle()
				}
				first := suspend
				second = connect
				if connectsFirst {
					first, second = connect, suspend
				}
				countdown.Store(step)
				first()
				raced = countdown.Swap(0) <= 0
				if !raced {
					second()
				}
				w.Sleep(time.Minute)
				if g, err := a.Show(t.Context(), r); err != nil || !g.Suspended || g.Connections > 0 {
					t.Errorf("after a race at step %d, Show = %+v, %v, want it suspended and not connected", step, g, err)
				}
				h.agent.authenticate().wantRefusal("rate_limited")
				w.wantNoSecrets(a.Resume(t.Context(), r))
				h.agent.connect().close()
			}
		}
	}, admission("ask"), interleave)
}
