package skald

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file recognises that the agent has turned a pending client down, so that the client is not announced to it
// again.

// awaitsDecision reports whether m is a client that has paired for the first time and awaits the agent's
// decision. Each new connection of the agent gets a ClientPaired frame for such a client. The agent decides by
// sending its list of authorised clients.
func awaitsDecision(m *core.Member) bool {
	return m.State == statePending && !pairedAgain(m) && m.Attr(attrRejected).Num() == 0
}

// hasSentList reports whether a plain Authorize of the agent's connection c has been answered before this frame.
func hasSentList(c *core.Conn) bool { return c.ProtocolFlag }

// setHasSentList makes hasSentList true, for later frames once Conns.SaveDone has stored it.
func setHasSentList(c *core.Conn) { c.ProtocolFlag = true }

// rejectOmitted stops announcing the pending clients that a list leaves out on purpose. Skald has no other way to
// reject a client, and the published agent would authorise one that is announced while its pairing dialog is open. The
// client stays pending, so a later list still authorises it.
//
// The first list on a connection rejects nobody, because agents send it before they read any frame, and leave
// out the clients that await a decision. A later list rejects only the clients whose ClientPaired the agent is
// known to have received on c.
//
// No list rejects on a connection with acknowledged delivery: it records no confirmed notices, so HasConfirmed is
// always false. That is intended. Such an agent may send its first list twice, which would look like a second list.
// And the Go library remembers its own rejections, and relies on hearing of a pending client after each reconnect.
func (cl *clientLists) rejectOmitted(ctx context.Context, c *core.Conn, members []*core.Member, wanted map[string]bool) error {
	if !hasSentList(c) {
		return nil
	}
	rejected := core.MemberChange{Attrs: map[string]table.Value{attrRejected: table.Number(1)}}
	for _, m := range members {
		notice := m.Attr(attrPaired).Num() // the seq of its ClientPaired
		if !awaitsDecision(m) || wanted[m.Key] || !c.HasConfirmed(notice) {
			continue
		}
		_, err := cl.deps.Table.Write(ctx, core.UpdateOp(m.Group, m.Key, rejected, m.IfMailboxID(), core.IfState(statePending)))
		switch {
		case sometimes.True(errors.Is(err, table.ErrCondition), "skald: a client changed while it was rejected"):
			// The client has paired again, or was authorised or removed, since it was read. The rejection was not
			// meant for what it is now.
		case limit.IsFull(err): // a full table must not fail an Authorize, because revocations free space
		case err != nil:
			return fmt.Errorf("failed to record the rejection of a client: %w", err)
		}
	}
	return nil
}
