// Package pipe admits the two ends of a Skald pipe, a byte stream between members of a namespace.
// It checks who they are; the front joins them and passes on what they send (see gateway.Piper).
// Nothing here, and nothing in the core, sees any of it.
//
// The core does not treat a pipe as a member's connection: it causes no presence event, receives
// nothing from the mailbox, and replaces no other connection.
package pipe

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/pipewire"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/quota"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
)

// maxAuth is the largest Auth. One of the published agent has less than 500 bytes.
const maxAuth = 4 << 10

// Dialect is the endpoint for pipes.
type Dialect struct {
	deps  deps
	skald *skald.Dialect
}

var (
	_ core.Dialect      = (*Dialect)(nil)
	_ core.Disconnecter = (*Dialect)(nil)
	_ core.Gatekeeper   = (*Dialect)(nil)
)

// New makes the endpoint for the members of a dialect. The caller adds it with r.Use.
func New(r *relay.Relay, members *skald.Dialect) *Dialect {
	d := &Dialect{depsOf(r), members}
	members.UsePipes(d)
	return d
}

// Name is "skald-pipe".
func (d *Dialect) Name() string { return "skald-pipe" }

// Serves reports whether path is the endpoint.
func (d *Dialect) Serves(path string) bool { return path == pipewire.Path }

// Connect sends the challenge, if the front has pipes.
func (d *Dialect) Connect(_ context.Context, c *core.Conn, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if front, ok := d.deps.Front.(gateway.Piper); !ok || !front.Pipes(e.Conn) {
		return core.Refuse(http.StatusNotImplemented, "no_pipes", "this front cannot carry pipes", 0), nil
	}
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

func (d *Dialect) auth(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (result string, err error) {
	refuse := func(code gateway.CloseCode, result string) (string, error) {
		err := d.deps.Conns.ForceClose(ctx, c.ID, code, result)
		if err != nil && !errors.Is(err, gateway.ErrGone) {
			return "", fmt.Errorf("failed to close: %w", err)
		}
		return result, nil
	}
	switch {
	case e.Oversize || len(e.Data) > maxAuth:
		return refuse(gateway.CloseTooLarge, "payload_too_large")
	case e.Text:
		return refuse(gateway.CloseUnsupported, "bad_request")
	}
	a, err := pipewire.Decode[pipewire.Auth](e.Data)
	if err != nil {
		return refuse(gateway.ClosePolicy, "bad_request")
	}
	n := sideItem{group: skald.Group(a.NamespaceID), member: hex.EncodeToString(a.PublicKey), conn: c.ID}
	var valid bool
	known := func() (string, error) { return d.skald.Known(ctx, n.group, n.member) }
	ok, err := d.deps.Throttle.Do(ctx, d.deps.Conns.Address(c.ID), known, func() {
		valid = skald.Verify(a.PublicKey, pipewire.AuthMessage(c.Private[:pipewire.Size], a.ConnectionID), a.Signature)
	})
	switch {
	case err != nil:
		return "", err
	case !ok:
		return refuse(gateway.CloseTryLater, "rate_limited")
	case !valid:
		return refuse(gateway.ClosePolicy, "invalid_signature")
	}
	// Membership is checked twice. The first check keeps an unknown client from causing a write. A
	// member that is removed after the second check already has a sideItem, which Cut finds.
	ok, err = d.skald.IsMember(ctx, n.group, n.member)
	if ok {
		write := func() error { return d.write(ctx, c, n) }
		if _, again := sideItemOf(c); again {
			err = write() // already counted against the quota
		} else if err = d.addCredit(ctx, addressOf(c)); err == nil {
			err = d.skald.AddPipe(ctx, n.group, n.member, write)
		}
		if err == nil {
			ok, err = d.skald.IsMember(ctx, n.group, n.member)
		}
	}
	switch _, over := errors.AsType[*quota.Error](err); {
	case over:
		return refuse(gateway.CloseTryLater, "rate_limited")
	case err != nil:
		return "", err
	case !ok:
		return refuse(gateway.ClosePolicy, "unauthorized")
	}
	err = d.deps.Front.(gateway.Piper).Pipe(ctx, c.ID, gateway.Side{
		Group: n.group, ID: hex.EncodeToString(a.ConnectionID),
		Self: hex.EncodeToString(pipewire.Hash(a.PublicKey)), Peer: hex.EncodeToString(a.Dest),
	})
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return "", fmt.Errorf("failed to make a side of a pipe: %w", err)
	}
	return "ok", nil
}

// Open implements skald.Pipes. It asks the front, because a sideItem remains if the end of its
// connection was not reported.
func (d *Dialect) Open(ctx context.Context, group, member string) (open int64, _ error) {
	sides, err := d.sideItems(ctx, group, member)
	for _, n := range sides {
		if _, err := d.deps.Front.Stat(ctx, n.conn); !errors.Is(err, gateway.ErrGone) {
			open++
		}
	}
	return open, err
}

// Cut implements skald.Pipes.
func (d *Dialect) Cut(ctx context.Context, group, member string) error {
	sides, err := d.sideItems(ctx, group, member)
	if err != nil || len(sides) == 0 {
		return err
	}
	// A removal may be finished late, and the member may have been authorised again since.
	if ok, err := d.skald.IsMember(ctx, group, member); err != nil || ok {
		return err
	}
	var errs []error
	for _, n := range sides {
		err := d.deps.Conns.ForceClose(ctx, n.conn, gateway.ClosePolicy, "revoked")
		if errors.Is(err, gateway.ErrGone) {
			err = d.drop(ctx, n)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Disconnected deletes the connection's sideItem.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	if n, ok := sideItemOf(c); ok {
		return d.drop(ctx, n)
	}
	return nil
}

// Job implements core.Dialect. There are none.
func (d *Dialect) Job(_ context.Context, j queue.Job) error {
	return fmt.Errorf("job of unknown kind %q", j.Kind)
}

// SweepGroup implements core.Dialect. Pipes have no groups of their own.
func (d *Dialect) SweepGroup(context.Context, string) (time.Time, error) { return time.Time{}, nil }
