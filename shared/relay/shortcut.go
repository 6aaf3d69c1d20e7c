package relay

import (
	"context"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A message needs the record of its connection to know its sender, and then the items of sender
// and recipient. Where reads cost time and money, a process remembers the record from the frame
// before, and reads both members at once. No member is ever remembered: the items still decide.
//
// The sender's item vouches for the record if it names the connection as its open one, and has
// nothing that waits for a sign of life. Otherwise the record is read too. So it is when the count
// of the rate limit is to be written; see saveEvery.

// Addresser is a Dialect with messages that go to one member each.
type Addresser interface {
	// Recipient is the member that a frame is a message for, "" for any other frame. The handler
	// of such a frame changes the record of its connection by [Relay.TakeMessage] only.
	Recipient(e gateway.FrameEvent) string
	// Unconfirmed reports whether anything is kept for a member that a sign of life may confirm.
	Unconfirmed(m *Member) bool
}

// remember keeps a connection whose frame was handled. One that is just admitted has not had its
// turn yet; see awaitTurn.
func (r *Relay) remember(d Dialect, c *Conn) {
	if _, ok := d.(Addresser); ok && r.distributed && c.admitted() && c.after == "" && !c.memberLeft {
		last := *c
		if !r.awaits(c) {
			last.kept = nil // it is larger than the rest, and the next frame asks nothing else of it
		}
		r.remembered.put(last)
	}
}

// heldForFrame is heldInTurn, by the shortcut if there is one.
func (r *Relay) heldForFrame(ctx context.Context, e gateway.FrameEvent) (*Conn, func(), error) {
	c, d, to := r.recall(e)
	if to == "" {
		return r.heldInTurn(ctx, e.Conn, (*Conn).admitted)
	}
	release, err := r.Hold(ctx, c.Group, c.Member)
	if err != nil {
		return nil, func() {}, err
	}
	c, release, err = readHeld(release, func() (*Conn, error) { return r.readAhead(ctx, d, c, to) })
	if err != nil || c != nil {
		return c, release, err
	}
	return r.heldInTurn(ctx, e.Conn, (*Conn).admitted)
}

// recall finds the connection and the recipient of a message; no recipient if there is no shortcut.
func (r *Relay) recall(e gateway.FrameEvent) (_ *Conn, _ Addresser, to string) {
	if !r.distributed {
		return nil, nil, ""
	}
	c, limit := r.remembered.take(e.Conn), r.Limits().MessagesPerMinute
	if c == nil || limit > 0 && c.messages.N >= limit { // a flood is refused by one read
		return nil, nil, ""
	}
	d, ok := r.dialect(c.Dialect).(Addresser)
	if !ok || r.connRecordTTL > 0 && !r.now().Before(c.At.Add(r.connRecordTTL)) {
		return nil, nil, ""
	}
	return c, d, d.Recipient(e)
}

// readAhead reads what a message of a remembered connection needs. It returns the connection,
// nil if its record is not that of an admitted one any more.
func (r *Relay) readAhead(ctx context.Context, d Addresser, c *Conn, to string) (*Conn, error) {
	keys := []table.Key{memberKey(c.Group, c.Member), memberKey(c.Group, to)}
	if r.awaits(c) || !r.countsInMemory(c) {
		keys = append(keys, connKey(c.ID))
	}
	items, err := table.GetMany(ctx, r.table, keys...)
	if err != nil {
		return nil, fmt.Errorf("failed to read members: %w", err)
	}
	if len(items) > 2 {
		c = connFrom(c.ID, items[2])
		r.unsaved.complete(c)
	} else if self := memberFrom(c.Group, items[0]); self.Conn != c.ID || !self.Open() || d.Unconfirmed(self) {
		c, err = r.LoadConn(ctx, c.ID)
	}
	if err != nil || c == nil || !c.admitted() {
		return nil, err
	}
	c.after = "" // it has had its turn
	c.ahead = &membersAhead{to, items}
	return c, nil
}

// countsInMemory reports whether the next message of a connection is counted without a write.
func (r *Relay) countsInMemory(c *Conn) bool {
	limit := r.Limits().MessagesPerMinute
	return limit == 0 || mayStayUnsaved(limit, c.messages.N+1, r.unsaved.messages(c.ID)+1)
}
