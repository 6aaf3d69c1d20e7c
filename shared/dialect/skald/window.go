package skald

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file opens and closes the pairing window of a namespace (section 9). The window is one item, which holds the
// hash of its token.

// pairingStart opens a window. It replaces an open window and its token (section 9.1).
func (pr *pairer) pairingStart(ctx context.Context, c *core.Conn, p *skaldpb.PairingStart) (outcome, error) {
	if len(p.GetPairingToken()) != tokenSize {
		return failure(codeBadRequest, "a pairing token must be 32 bytes"), nil
	}
	self, err := pr.deps.Members.Self(ctx, c)
	if err != nil || self == nil { // nil: the namespace was deleted while this frame was waiting
		return outcome{}, err
	}
	hasRoom := pr.deps.Storage.AllowNewOn(c)
	if !hasRoom {
		return failure(codeRateLimited, noRoomText), nil
	}
	ttl := pr.pairingTTL(p.GetTtl())
	ready := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingReady{
		PairingReady: &skaldpb.PairingReady{Ttl: uint32(ttl / time.Second)},
	}}
	again, err := pr.openedByEarlierRun(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if sometimes.True(again, "skald: an earlier run opened the window") {
		return outcome{answer: ready}, nil
	}
	hash := sha256.Sum256(p.GetPairingToken())
	end := pr.deps.Now().Add(ttl)
	err = pr.deps.Table.Transact(ctx, []table.Op{
		core.StillCurrent(c),
		{
			Action: table.Put,
			Key:    core.GroupItem(c.Group, windowItem),
			Set: table.Attrs{
				core.AttrGeneration: table.String(self.Generation),
				windowHash:          table.Bytes(hash[:]),
				windowEnd:           table.Number(end.UnixMilli()),
				windowFrame:         table.String(c.FrameID()),
			},
			Expires: end,
		},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a replaced agent opens a window") {
		// The agent has reconnected while this frame was waiting. It may have opened another window since, whose token
		// must not be replaced by this older one. In an envelope, commandEntry turns the missing answer into a retry.
		return outcome{}, nil
	}
	if limit.IsFull(err) {
		return failure(codeRateLimited, noRoomText), nil
	}
	if err != nil {
		return outcome{}, fmt.Errorf("failed to open a pairing window: %w", err)
	}
	return outcome{answer: ready}, nil
}

// openedByEarlierRun reports whether an earlier run of the frame that is being handled has opened the window. That run
// opened it and died, and a phone may have paired since. Writing the window again would let a second phone use the
// same token.
func (pr *pairer) openedByEarlierRun(ctx context.Context, c *core.Conn) (bool, error) {
	if !mayBeRedelivered(c) {
		return false, nil
	}
	it, ok, err := pr.deps.Find(ctx, core.GroupItem(c.Group, windowItem), "a pairing window")
	if err != nil || !ok {
		return false, err
	}
	return it.Attrs[windowFrame].Str() == c.FrameID(), nil
}

// pairingTTL clamps the time that the agent asks for: 0 means the default, the rest is
// kept between one second and the maximum.
func (pr *pairer) pairingTTL(seconds uint32) time.Duration {
	l := pr.lim()
	ttl := time.Duration(seconds) * time.Second
	if seconds == 0 {
		ttl = l.PairingTTL
	}
	return max(time.Second, min(ttl, l.PairingTTLMax))
}

// pairingStop closes the window (section 9.2).
func (pr *pairer) pairingStop(ctx context.Context, c *core.Conn) (outcome, error) {
	err := pr.deps.Table.Transact(ctx, []table.Op{
		core.StillCurrent(c),
		{Action: table.Delete, Key: core.GroupItem(c.Group, windowItem)},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a replaced agent closes a window") {
		return outcome{}, nil // the agent has reconnected, and may have opened another window since
	}
	if err != nil {
		return outcome{}, fmt.Errorf("failed to close a pairing window: %w", err)
	}
	return outcome{answer: &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStopOk{
		PairingStopOk: &skaldpb.PairingStopOk{},
	}}}, nil
}

// windowOpen reports whether a pairing window has not expired yet. If its end is further away than the longest
// window lasts, the clock was set back since it opened, and it counts as expired.
func (pr *pairer) windowOpen(window table.Item) bool {
	now := pr.deps.Now()
	return now.Before(clock.Bounded(time.UnixMilli(window.Attrs[windowEnd].Num()), now, pr.lim().PairingTTLMax))
}

// acceptsToken reports whether a window belongs to the namespace of root, is open, and has this token hash. The
// token must be unused, unless c has used it in an earlier run.
func (pr *pairer) acceptsToken(window table.Item, root *core.Member, c *core.Conn, hash []byte) bool {
	isOpen := window.Attrs[core.AttrGeneration].Str() == root.Generation && pr.windowOpen(window)
	usedByOther := isUsed(window) && window.Attrs[windowUsed].Str() != string(c.ID)
	return isOpen && !usedByOther && subtle.ConstantTimeCompare(window.Attrs[windowHash].Raw(), hash) == 1
}

// isUsed reports whether a client has paired with the token of a window.
func isUsed(window table.Item) bool { return window.Attrs[windowUsed].Str() != "" }

// useTokenOp returns the operation that uses up the token with this hash. It fails if another client has been
// faster, or if the agent has closed or replaced the window.
func useTokenOp(window table.Key, c *core.Conn, hash []byte) table.Op {
	return table.Op{
		Action: table.Update,
		Key:    window,
		Conds:  []table.Cond{table.IfEqual(windowHash, table.Bytes(hash)), table.IfNone(windowUsed)},
		Set:    table.Attrs{windowUsed: table.String(string(c.ID))},
	}
}
