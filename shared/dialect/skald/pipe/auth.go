package pipe

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"blindpost/internal/wire/pipewire"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
)

// This file checks the Auth of a pipe's side, and hands its connection to the front.

// maxAuth is the largest Auth. One of the published agent has less than 500 bytes.
const maxAuth = 4 << 10

// refusal is an error with which an Auth is refused. reason is the close reason, and the label for the metrics.
type refusal struct {
	code   gateway.CloseCode
	reason string
}

func (r *refusal) Error() string { return r.reason }

// auth makes c a side of a pipe, or closes it. It returns "ok" or the reason for the refusal.
func (d *Dialect) auth(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (result string, _ error) {
	err := d.openSide(ctx, c, e)
	refused, isRefused := errors.AsType[*refusal](err)
	switch {
	case isRefused:
		err = d.deps.Conns.ForceClose(ctx, c.ID, refused.code, refused.reason)
		if err != nil && !errors.Is(err, gateway.ErrGone) {
			return "", fmt.Errorf("failed to close: %w", err)
		}
		return refused.reason, nil
	case err != nil:
		return "", err
	}
	return "ok", nil
}

// openSide makes c a side of a pipe, or returns a *refusal.
func (d *Dialect) openSide(ctx context.Context, c *core.Conn, e gateway.FrameEvent) error {
	switch {
	case e.Oversize || len(e.Data) > maxAuth:
		return &refusal{gateway.CloseTooLarge, "payload_too_large"}
	case e.Text:
		return &refusal{gateway.CloseUnsupported, "bad_request"}
	}
	a, err := pipewire.Decode[pipewire.Auth](e.Data)
	if err != nil {
		return &refusal{gateway.ClosePolicy, "bad_request"}
	}
	side := sideItem{group: skald.Group(a.NamespaceID), member: hex.EncodeToString(a.PublicKey), conn: c.ID}
	if err := d.checkSignature(ctx, c, side, a); err != nil {
		return err
	}
	// This check keeps an unknown client from causing a write.
	if err := d.checkMember(ctx, side); err != nil {
		return err
	}
	if err := d.recordSide(ctx, c, side); err != nil {
		return err
	}
	// The member may have been revoked between the first check and the write, when Cut found no sideItem to close.
	// So check again. A revocation after this check finds the item.
	if err := d.checkMember(ctx, side); err != nil {
		return err
	}
	err = d.deps.Front.(gateway.Piper).Pipe(ctx, c.ID, gateway.Side{
		Group: side.group, ID: hex.EncodeToString(a.ConnectionID),
		Self: hex.EncodeToString(pipewire.Hash(a.PublicKey)), Peer: hex.EncodeToString(a.Dest),
	})
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to make a side of a pipe: %w", err)
	}
	return nil
}

// checkSignature returns a *refusal unless the peer has signed the challenge of c.
func (d *Dialect) checkSignature(ctx context.Context, c *core.Conn, side sideItem, a pipewire.Auth) error {
	challenge := c.Private[:pipewire.Size] // sideitem.go has the layout
	var valid bool
	// The check costs processor time, so an address may run only a few at once. A known member has its own limit.
	known := func() (string, error) { return d.skald.Known(ctx, side.group, side.member) }
	checked, err := d.deps.Throttle.Do(ctx, d.deps.Conns.Address(c.ID), known, func() {
		valid = skald.Verify(a.PublicKey, pipewire.AuthMessage(challenge, a.ConnectionID), a.Signature)
	})
	switch {
	case err != nil:
		return err
	case !checked:
		return &refusal{gateway.CloseTryLater, "rate_limited"}
	case !valid:
		return &refusal{gateway.ClosePolicy, "invalid_signature"}
	}
	return nil
}

// checkMember returns a *refusal unless the side belongs to the agent or to an authorised client.
func (d *Dialect) checkMember(ctx context.Context, side sideItem) error {
	isMember, err := d.skald.IsMember(ctx, side.group, side.member)
	if err == nil && !isMember {
		return &refusal{gateway.ClosePolicy, "unauthorized"}
	}
	return err
}

// recordSide stores the sideItem, or returns a *refusal if the namespace is at its quota of connections.
func (d *Dialect) recordSide(ctx context.Context, c *core.Conn, side sideItem) error {
	write := func() error { return d.write(ctx, c, side) }
	if _, redelivered := sideItemOf(c); redelivered {
		// An earlier run has passed the quota. Its item may count already, and would make this run exceed it.
		return write()
	}
	// The upgrade has counted against its address's rate limit. A member's upgrade earns that back; see budget.go.
	if err := d.addCredit(ctx, addressOf(c)); err != nil {
		return err
	}
	err := d.skald.AddPipe(ctx, side.group, side.member, write)
	if _, isQuota := errors.AsType[*quota.Error](err); isQuota {
		return &refusal{gateway.CloseTryLater, "rate_limited"}
	}
	return err
}
