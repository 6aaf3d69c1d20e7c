package scenarios

import (
	"context"
	"errors"
	"testing"

	"blindpost/internal/test/bubble"
	"blindpost/shared/relay/admin"
)

// writeCommand is an admin command that writes. done reports whether its effect is visible.
type writeCommand struct {
	do   bubble.Command
	done func(w *world, g admin.Group) bool
}

var writeCommands = map[string]writeCommand{
	"revoke":  {(*admin.Admin).Revoke, func(_ *world, g admin.Group) bool { return g.Peers == 2 && g.Waiting == 1 }},
	"purge":   {(*admin.Admin).Purge, func(_ *world, g admin.Group) bool { return g.Peers == 3 && g.Waiting == 1 }},
	"suspend": {(*admin.Admin).Suspend, func(_ *world, g admin.Group) bool { return g.Suspended && g.Waiting == 3 }},
	"resume":  {(*admin.Admin).Resume, func(_ *world, g admin.Group) bool { return !g.Suspended && g.Waiting == 3 }},
	"admit":   {(*admin.Admin).Admit, func(_ *world, g admin.Group) bool { return g.Label != "" }},
	"forget":  {(*admin.Admin).Forget, func(_ *world, g admin.Group) bool { return g.ID == "" }},
	"quota": {
		func(a *admin.Admin, ctx context.Context, r admin.Request) (admin.Done, error) {
			_, err := a.Quota(ctx, admin.Request{Rules: r.Label + ":members=7"})
			return admin.Done{}, err
		},
		func(w *world, g admin.Group) bool { return w.quota(admin.Request{ID: g.ID}).Use[0].Limit == 7 },
	},
}

// caseFor makes a namespace for a command, with two messages for the phone that the request names and
// one for another phone.
func (w *world) caseFor(name string) (r admin.Request, done func() bool) {
	h, agent := w.namespaceWith(2)
	for _, i := range []int{0, 0, 1} {
		agent.post(h.phones[i], w.message(10))
	}
	r = admin.Request{ID: id(h), Peer: h.phones[0].id(), Label: id(h)[:14]}
	switch name {
	case "resume":
		w.wantNoSecrets(w.operator().Suspend(w.T.Context(), r))
	case "quota":
		w.wantNoSecrets(w.operator().Admit(w.T.Context(), r))
	}
	w.Settle()
	return r, func() bool {
		g, err := w.operator().Show(w.T.Context(), r)
		return (err == nil || errors.Is(err, admin.ErrNobody)) && writeCommands[name].done(w, g)
	}
}

// A crash at any step of an admin command must leave the database consistent, and repeating the command must
// complete it.
func TestAdmin_Killed(t *testing.T) {
	for name, c := range writeCommands {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				w.KillAtEachStep(c.do, func() (admin.Request, func()) {
					r, done := w.caseFor(name)
					return r, func() {
						if !done() {
							t.Errorf("Show does not reflect admin %s after the crash and the retry, want its effect", name)
						}
					}
				})
			})
		})
	}
}
