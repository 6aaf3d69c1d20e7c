package limit

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// Storage enforces the rules of a Space. Without one it allows everything.
type Storage struct {
	space   *Space
	members *core.Members
	conns   *core.Conns
}

// NewStorage makes a Storage. space may be nil.
func NewStorage(space *Space, members *core.Members, conns *core.Conns) *Storage {
	return &Storage{space, members, conns}
}

// AllowNew reports whether an address may create a group, a claim or a pairing.
func (st *Storage) AllowNew(ip netip.Addr) bool { return st.space.allowNew(addressOf(ip)) }

// AllowNewOn is AllowNew for the peer of a connection.
func (st *Storage) AllowNewOn(c *core.Conn) bool { return st.AllowNew(st.conns.Address(c.ID)) }

// Created records the address that has created a group, after its first item is stored.
func (st *Storage) Created(group string, ip netip.Addr) { st.space.setOrigin(group, addressOf(ip)) }

// CreatedOn is Created for the peer of a connection.
func (st *Storage) CreatedOn(group string, c *core.Conn) { st.Created(group, st.conns.Address(c.ID)) }

// AllowStore returns table.ErrFull if size more bytes would take the group, or all groups created from the same IP
// address, over their share of the free space. Established (older) groups have a larger share.
func (st *Storage) AllowStore(ctx context.Context, group string, c gateway.Conn, size int) error {
	s := st.space
	free, _, ok := s.free()
	if !ok {
		return nil
	}
	id := s.hash(core.GroupPrefix + group)
	at := addressOf(st.conns.Address(c))
	s.mu.Lock()
	h := s.setOriginLocked(id, at)
	used := h.bytes + int64(size)
	if h.from != nil {
		used = max(used, h.from.bytes+int64(size))
	}
	s.mu.Unlock()
	if used <= free/share {
		return nil
	}
	if used <= free/shareEstablished {
		if ok, err := st.members.Established(ctx, group); err != nil || ok {
			return err
		}
	}
	return fmt.Errorf("group %s may not store any more: %w", core.ShortGroup(group), table.ErrFull)
}

// IsFull reports whether err says that the table, or a group's share of it, is full.
func IsFull(err error) bool { return errors.Is(err, table.ErrFull) }
