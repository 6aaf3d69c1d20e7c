package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Conns reads and writes the record of each connection. It also locks a connection's member (conns_lock.go),
// enforces its rate limits (conns_rate.go) and closes it (close.go).
type Conns struct {
	// Set once.
	env       *Env
	protocols *Protocols
	jobs      *Jobs
	members   *Members
	state     connRuntime
	reserve   func(netip.Addr) // may be nil

	// writes counts the finished writes of records in this process; see lockLoaded.
	writes atomic.Uint64
}

// Load reads the record of a connection; nil if there is none.
func (cs *Conns) Load(ctx context.Context, id gateway.Conn) (*Conn, error) {
	it, found, err := cs.env.Find(ctx, connKey(id), "its record")
	if err != nil {
		return nil, fmt.Errorf("connection %s: %w", id, err)
	}
	if !found {
		return nil, nil
	}
	c := connFrom(id, it)
	cs.state.restore(c)
	return c, nil
}

// Save writes the whole record of a connection. It refuses a copy from the cache, which would overwrite what other
// processes have written since.
func (cs *Conns) Save(ctx context.Context, c *Conn, conds ...table.Cond) error {
	if c.fromCache {
		return fmt.Errorf("save connection %s: its record was not read", c.ID)
	}
	op := cs.state.saveOp(table.Op{Action: table.Put, Key: connKey(c.ID), Conds: conds, Set: c.attrs()})
	if ttl := cs.env.ConnRecordTTL; ttl > 0 {
		op.Expires = c.At.Add(ttl)
	}
	defer cs.writes.Add(1)
	if _, err := cs.env.Table.Write(ctx, op); err != nil {
		cs.state.dropUnsavedCounts(c.ID) // if only the answer was lost, the record has them
		return fmt.Errorf("save connection %s: %w", c.ID, err)
	}
	cs.state.saved(c.ID)
	return nil
}

// SaveDrain writes only c.Drain. A job may drain while the handler of a frame changes the rest of the record, and Save
// would undo that change.
func (cs *Conns) SaveDrain(ctx context.Context, c *Conn) error {
	op := table.Op{Set: table.Attrs{recDrained: table.Number(c.Drain.Posted)}}
	if c.Drain.AwaitedSeq != 0 {
		op.Set[recDrainAwaited] = table.Number(c.Drain.AwaitedSeq)
	} else {
		op.Remove = []string{recDrainAwaited}
	}
	return cs.patch(ctx, c.ID, op)
}

// SaveDone calls [Conn.Done], and writes only that and c.ProtocolFlag. It writes nothing if neither is needed.
func (cs *Conns) SaveDone(ctx context.Context, c *Conn) error {
	set := table.Attrs{}
	if c.frameMayRepeat() {
		c.Done()
		set[recDone] = c.doneAttr()
	}
	if c.ProtocolFlag {
		set[recProtocolFlag] = table.Number(1)
	}
	if len(set) == 0 {
		return nil
	}
	return cs.patch(ctx, c.ID, table.Op{Set: set})
}

// NoticesConfirmed records that the peer has received the relay's notices with these numbers on this connection.
// Two handlers may each write their own list, and the later write wins. So the record can lack a number, but never
// has a wrong one.
func (cs *Conns) NoticesConfirmed(ctx context.Context, c *Conn, numbers []int64) error {
	if len(numbers) == 0 {
		return nil
	}
	all := slices.Clone(c.notices)
	for _, n := range numbers {
		all = append(all, noticeName(n))
	}
	c.notices = all[max(0, len(all)-maxNotices):]
	return cs.patch(ctx, c.ID, table.Op{Set: table.Attrs{recNotices: c.noticesAttr()}})
}

// EnvelopeHandled records the number of an envelope, so that duplicates of it and older ones can be ignored. Unless
// durable is set, the number stays in the memory of this process, because on Lambda a write for each live message
// would double its cost.
func (cs *Conns) EnvelopeHandled(ctx context.Context, c *Conn, number int64, durable bool) error {
	c.envelope = number
	if !durable {
		cs.state.cacheEnvelope(c.ID, number)
		return nil
	}
	return cs.patch(ctx, c.ID, table.Op{Set: table.Attrs{recEnvelope: table.Number(number)}})
}

// Update changes part of a record, and leaves the attributes that op does not name. If op has no conditions, the record
// must still exist, so that a deleted one is not revived. It returns the connection as it was before; nil if nothing
// was changed.
func (cs *Conns) Update(ctx context.Context, id gateway.Conn, op table.Op) (*Conn, error) {
	defer cs.writes.Add(1)
	op.Action = table.Update
	op.Key = connKey(id)
	if len(op.Conds) == 0 {
		op.Conds = []table.Cond{table.IfExists()}
	}
	old, err := cs.env.Table.Write(ctx, op)
	if err == nil {
		return connFrom(id, old), nil
	}
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a record went before its change") {
		return nil, nil
	}
	return nil, fmt.Errorf("update connection %s: %w", id, err)
}

// patch is Update for a caller that does not need the earlier record.
func (cs *Conns) patch(ctx context.Context, id gateway.Conn, op table.Op) error {
	_, err := cs.Update(ctx, id, op)
	return err
}

// DropKept deletes attributes of the message store from c and from its record.
func (cs *Conns) DropKept(ctx context.Context, c *Conn, names []string) error {
	if c.prefetched != nil && c.prefetched.to == c.Member {
		c.prefetched = nil // the sender is also the recipient, and the message store has changed its item
	}
	c.kept = maps.Clone(c.kept)
	for _, name := range names {
		delete(c.kept, name)
	}
	return cs.patch(ctx, c.ID, table.Op{Remove: names})
}

func (cs *Conns) deleteRecord(ctx context.Context, id gateway.Conn) error {
	defer cs.writes.Add(1)
	if _, err := cs.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: connKey(id)}); err != nil {
		return fmt.Errorf("delete connection %s: %w", id, err)
	}
	cs.state.forget(id)
	return nil
}

// Address is the IP address of a connection's peer; invalid if unknown, as it always is on Lambda.
func (cs *Conns) Address(id gateway.Conn) netip.Addr { return cs.state.address(id) }

// Reserve asks the front to keep sockets free for the address of a trusted peer.
func (cs *Conns) Reserve(c *Conn) {
	if cs.reserve != nil {
		cs.reserve(cs.Address(c.ID))
	}
}

// reserveIfEstablished calls Reserve only if [Members.Established] holds, because anybody can create a group.
func (cs *Conns) reserveIfEstablished(ctx context.Context, c *Conn) {
	if cs.reserve == nil {
		return
	}
	if ok, _ := cs.members.Established(ctx, c.Group); ok { // after an error, nothing is reserved
		cs.Reserve(c)
	}
}

// Unopened turns gateway.ErrGone into gateway.ErrNotOpen for a connection that may still open, and returns other
// errors as they are. A protocol may join a member during Connect, but a front calls the connection gone until that
// Connect has returned. A handler that posts to the member in between would take it for lost. A job that returns
// ErrNotOpen runs again instead. began is when the Connect began, and asked is a time not after the front was
// asked.
func (cs *Conns) Unopened(err error, id gateway.Conn, began, asked time.Time) error {
	if errors.Is(err, gateway.ErrGone) && cs.state.mayOpen(id, began, asked) {
		return gateway.ErrNotOpen
	}
	return err
}
