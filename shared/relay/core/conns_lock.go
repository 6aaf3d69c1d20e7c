package core

import (
	"context"

	"blindpost/shared/gateway"
)

// A connection has no lock of its own, and uses that of its member. Only the record says who the member is, so the
// record is read first and the lock is taken afterwards. All functions here return a nil Conn if there is no
// record, and an unlock function that is safe to call in every case.

func noUnlock() {}

// Lock loads a connection and, if it has joined, locks its member.
func (cs *Conns) Lock(ctx context.Context, id gateway.Conn) (c *Conn, unlock func(), err error) {
	return cs.lockIf(ctx, id, (*Conn).Joined)
}

// lockIf loads a connection, and locks its member if needsLock says so.
func (cs *Conns) lockIf(ctx context.Context, id gateway.Conn, needsLock func(*Conn) bool) (*Conn, func(), error) {
	writes := cs.writes.Load()
	c, err := cs.Load(ctx, id)
	if err != nil || c == nil || !needsLock(c) {
		return c, noUnlock, err
	}
	return cs.lockLoaded(ctx, c, writes)
}

// lockLoaded locks the member of a connection that was loaded when cs.writes had the given value. While this
// handler waited for the lock, its holder may have changed or deleted the record. So the record is loaded again,
// unless this process has written no record at all meanwhile. The lock does not keep other processes out.
func (cs *Conns) lockLoaded(ctx context.Context, c *Conn, writes uint64) (*Conn, func(), error) {
	unlock, err := cs.members.Lock(ctx, c.Group, c.Member)
	if err != nil {
		return nil, noUnlock, err
	}
	if cs.writes.Load() == writes {
		return c, unlock, nil
	}
	return readLocked(unlock, func() (*Conn, error) { return cs.Load(ctx, c.ID) })
}

// readLocked reads a connection whose member is locked. It unlocks the member if there is no
// connection, also after a panic.
func readLocked(unlock func(), read func() (*Conn, error)) (c *Conn, _ func(), err error) {
	defer func() {
		if c == nil {
			unlock()
		}
	}()
	if c, err = read(); err != nil || c == nil {
		return nil, noUnlock, err
	}
	return c, unlock, nil
}
