// Package pipe authenticates the two ends of a Skald pipe, a byte stream between members of a namespace. Each
// end opens a connection of its own, called a side, and answers a challenge. The front then joins the two sides
// and passes on what they send (see gateway.Piper). Nothing here, and nothing in the core, sees any of it.
//
// The core does not treat a pipe as a member's connection: it causes no presence event, receives
// nothing from the mailbox, and replaces no other connection.
//
// pipe.go is the endpoint, and auth.go checks a side's Auth. sideitem.go records the sides of each member, so that
// they are closed when it is removed. budget.go limits new connections, and deps.go lists what the package uses of
// the relay. docs/development/glossary.md has the terms.
package pipe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/internal/wire/pipewire"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
)

// Dialect is the endpoint for pipes.
type Dialect struct {
	deps  deps
	skald *skald.Dialect
}

// New makes the endpoint for the members of a dialect. The caller adds it with r.Use.
func New(r *relay.Relay, members *skald.Dialect) *Dialect {
	d := &Dialect{depsOf(r), members}
	members.UsePipes(d)
	return d
}

// Features implements core.Dialect.
func (d *Dialect) Features() core.Features {
	return core.Features{Gatekeeper: d, Disconnected: d.Disconnected}
}

// Name is "skald-pipe".
func (d *Dialect) Name() string { return "skald-pipe" }

// Serves reports whether path is the endpoint.
func (d *Dialect) Serves(path string) bool { return path == pipewire.Path }

// Connect sends the challenge, if the front has pipes.
func (d *Dialect) Connect(_ context.Context, c *core.Conn, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if front, ok := d.deps.Front.(gateway.Piper); !ok || !front.Pipes(e.Conn) {
		const noRetry = 0
		return core.Refuse(http.StatusNotImplemented, "no_pipes", "this front cannot carry pipes", noRetry), nil
	}
	// A redelivered Connect sends the same challenge, because the peer may have signed it already.
	// c.Private begins with the challenge even after the Auth; sideitem.go has the layout.
	if !sometimes.True(c.Again(), "pipe: a Connect comes again") {
		c.Private = make([]byte, pipewire.Size)
		if err := d.deps.Random(c.Private); err != nil {
			return gateway.ConnectResult{}, err
		}
		keepAddress(c, e.RemoteIP)
	}
	challenge, err := pipewire.Encode(pipewire.Challenge{Nonce: c.Private[:pipewire.Size]})
	return gateway.ConnectResult{ReadLimit: maxAuth, First: []gateway.Message{{Data: challenge}}, Pipe: true}, err
}

// Frame checks the Auth, which is the only frame of a pipe that reaches the handler. It may be redelivered.
func (d *Dialect) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	start := time.Now()
	result, err := d.auth(ctx, c, e)
	d.deps.Observer.Frame("skald", "pipe_auth", time.Since(start))
	if err == nil {
		d.deps.Observer.Authenticated("skald", "pipe", result)
	}
	return gateway.FrameResult{}, err
}

// Open implements skald.Pipes. It asks the front, because a sideItem remains if the end of its
// connection was not reported.
func (d *Dialect) Open(ctx context.Context, group, member string) (open int64, _ error) {
	sides, err := d.sideItems(ctx, group, member)
	for _, side := range sides {
		if _, err := d.deps.Front.Stat(ctx, side.conn); !errors.Is(err, gateway.ErrGone) {
			open++
		}
	}
	return open, err
}

// Cut implements skald.Pipes. It closes the sides of a removed member, unless its key is a member again.
func (d *Dialect) Cut(ctx context.Context, group, member string) error {
	sides, err := d.sideItems(ctx, group, member)
	if err != nil || len(sides) == 0 {
		return err
	}
	// The handler of a revocation died, and the removal is finished only now. The client may have paired and been
	// authorised again since, and its new pipes must stay open. A sideItem names only the client's key, so any pipes from
	// before the revocation then stay open too.
	if ok, err := d.skald.IsMember(ctx, group, member); err != nil || ok {
		return err
	}
	var errs []error
	for _, side := range sides {
		err := d.deps.Conns.ForceClose(ctx, side.conn, gateway.ClosePolicy, "revoked")
		if errors.Is(err, gateway.ErrGone) {
			err = d.drop(ctx, side) // no Disconnect may come to delete the item
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Disconnected deletes the connection's sideItem.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	if side, ok := sideItemOf(c); ok {
		return d.drop(ctx, side)
	}
	return nil
}

// Job implements core.Dialect. There are none.
func (d *Dialect) Job(_ context.Context, j queue.Job) error {
	return fmt.Errorf("job of unknown kind %q", j.Kind)
}

// SweepGroup implements core.Dialect. Pipes have no groups of their own.
func (d *Dialect) SweepGroup(context.Context, string) (time.Time, error) { return time.Time{}, nil }
