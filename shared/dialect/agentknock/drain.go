package agentknock

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// When a device connects, a job drains its backlog: push_registration, the waiting messages in the
// order of acceptance, then caught_up. Acks and timers continue the drain when the window is full,
// see flush.go. Until it ends, a new request is only stored; a completion is posted as soon as
// push_registration has been.

// hasConn reports whether the device's item names a connection. That connection may be gone already.
func hasConn(m *core.Member) bool { return m.Conn != "" }

// takesMessages reports whether the device's drain has ended, so that its connection gets messages as they arrive. Older
// releases record that in attrTakes, and their connections outlive a deployment on AWS.
func takesMessages(m *core.Member) bool { return m.Open() || m.Attr(attrTakes).Num() == m.Epoch }

// greeted reports whether push_registration was posted to the device's connection.
func greeted(m *core.Member) bool { return m.Attr(attrGreeted).Num() == m.Epoch }

// Drain greets a device and posts the messages that wait for it.
func (d *Dialect) Drain(ctx context.Context, c *core.Conn) error {
	s, err := sessionOf(c)
	if err != nil {
		return err
	}
	over, err := d.outbox.greet(ctx, c, s)
	if err != nil || over {
		return err
	}
	return d.outbox.flush(ctx, c, s)
}

// greet posts the push_registration frame, which must be the first on a device's connection. Both the
// drain job and the handler of a device's frame call it, with the device locked, and only the first
// call posts. It reports true if the connection is gone or replaced, or the device is deleted.
//
// Once the greeting is recorded in the member, other handlers post completions and receipts directly.
// The drain reads the index after that write, so it finds every message that they have left to it.
func (ob *outbox) greet(ctx context.Context, c *core.Conn, s *session) (over bool, err error) {
	if s.Drain.Greeted {
		return false, nil
	}
	m, err := ob.store.loadDevice(ctx, s.keys())
	switch {
	case err != nil || m == nil:
		return true, err
	case m.Conn != c.ID:
		// The device connected again while this connection was still opening, and the front could not close it then.
		return true, ob.deps.Conns.CloseReplacedLate(ctx, c)
	}
	// The device joins during its Connect, so the drain job can run before that has returned. The front calls such a
	// connection gone, and the device would be taken offline. Unopened turns that answer into gateway.ErrNotOpen, so
	// that the job runs again. It needs a time from before the post, because the connection may have opened since.
	asked := ob.deps.Now()
	_, err = ob.deps.Front.Post(ctx, c.ID, pushFrame(pushState(m)).Message(noMark))
	switch err = ob.deps.Conns.Unopened(err, c.ID, c.At, asked); {
	case errors.Is(err, gateway.ErrGone):
		return true, ob.deps.Sessions.ScheduleLeave(ctx, m) // takes the device offline, so that it gets a push
	case err != nil:
		return false, fmt.Errorf("greet connection %s: %w", c.ID, err)
	}
	err = ob.store.updateDevice(ctx, m, core.MemberChange{Attrs: map[string]table.Value{attrGreeted: table.Number(m.Epoch)}})
	// The write requires the device's mailbox id and epoch as they were read. It fails if a newer connection has joined
	// since, or if the device was deleted, and either way this connection is of no more use.
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a device changed during its greeting") {
		return true, ob.deps.Conns.CloseReplacedLate(ctx, c)
	}
	if err != nil {
		return false, err
	}
	s.Drain.Greeted = true
	return false, ob.saveSession(ctx, c, s)
}

// saveSession stores s in the record of its connection.
func (ob *outbox) saveSession(ctx context.Context, c *core.Conn, s *session) error {
	if err := s.put(c); err != nil {
		return err
	}
	return ob.deps.Conns.Save(ctx, c)
}

// finishDrain posts caught_up, and turns the device m open, so that it gets messages as they arrive. u holds the device's
// counters from before the flush read the index. It reports true if the flush needs another round.
//
// On Lambda a client's handler may store a request just after the flush has read the index. It sees that the device is
// draining, and leaves the request to the drain. If the drain ended now, nobody would post that request. So the device
// turns open only on condition that no exchange has begun since u was read.
func (ob *outbox) finishDrain(ctx context.Context, c *core.Conn, s *session, m *core.Member, u usage) (again bool, err error) {
	if !s.Drain.CaughtUp {
		switch err := ob.postOrQueueControl(ctx, c.ID, caughtUpFrame()); {
		case errors.Is(err, gateway.ErrGone):
			return false, ob.deps.Sessions.ScheduleLeave(ctx, m)
		case err != nil:
			return false, err
		}
		s.Drain.CaughtUp = true
	}
	err = ob.deps.Table.Transact(ctx, []table.Op{
		m.OpenOp(),
		{
			Action: table.Check, Key: s.keys().key(countersSort),
			Conds: []table.Cond{table.IfEqual(attrSeq, table.Number(u.Seq))},
		},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a message came before the device turned open") {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("mark connection %s as caught up: %w", c.ID, err)
	}
	return false, ob.saveSession(ctx, c, s)
}
