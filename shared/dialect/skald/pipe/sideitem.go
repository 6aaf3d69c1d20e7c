package pipe

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"blindpost/internal/wire/pipewire"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file records which connections are the sides of a member's pipes. The core does not know of them, so a
// revocation could not close them otherwise.

// Partition is the prefix of the partitions that record the sides of pipes. Those items are useless
// without their connections.
const Partition = "pipe/"

// sideItem records that a connection is a member's side of a pipe, so that the connection can be closed
// when the member is removed. The item is written before the connection joins the pipe, and deleted
// when it ends. If the end is never reported, the member's removal deletes it.
type sideItem struct {
	group, member string
	conn          gateway.Conn
}

// sideWrittenAt is the only attribute of a sideItem: when it was written, in Unix milliseconds.
const sideWrittenAt = "at"

// sideItemTTL is longer than any pipe lasts.
const sideItemTTL = 365 * 24 * time.Hour

func (side sideItem) key() table.Key {
	return table.Key{Partition: Partition + side.group, Sort: side.member + "/" + string(side.conn)}
}

// Conn.Private has one of two layouts:
//
//	challenge, addressPrefix, the peer's network address    until the peer authenticates
//	challenge, group, "\n", member                          afterwards
//
// No group begins with addressPrefix, so that byte tells them apart.
const addressPrefix = 0

// keepAddress appends the peer's network to the challenge in c.Private. The handler of the Auth credits the upgrade to
// it (budget.go), and may run in another process than Connect.
func keepAddress(c *core.Conn, ip netip.Addr) {
	c.Private = append(append(c.Private, addressPrefix), gateway.Subscriber(ip).Addr().AsSlice()...)
}

// addressOf returns what keepAddress has kept; it is invalid if there is none.
func addressOf(c *core.Conn) netip.Addr {
	ip, _ := netip.AddrFromSlice(bytes.TrimPrefix(c.Private[pipewire.Size:], []byte{addressPrefix}))
	return ip
}

// sideItemOf returns the sideItem that c.Private names, or false if the peer has not authenticated.
func sideItemOf(c *core.Conn) (sideItem, bool) {
	if len(c.Private) <= pipewire.Size || c.Private[pipewire.Size] == addressPrefix {
		return sideItem{}, false
	}
	group, member, _ := strings.Cut(string(c.Private[pipewire.Size:]), "\n")
	return sideItem{group, member, c.ID}, true
}

// write stores side. It first saves the connection record, which tells Disconnected which item to delete.
func (d *Dialect) write(ctx context.Context, c *core.Conn, side sideItem) error {
	c.Private = append(c.Private[:pipewire.Size:pipewire.Size], side.group+"\n"+side.member...)
	if err := d.deps.Conns.Save(ctx, c); err != nil {
		return err
	}
	_, err := d.deps.Table.Write(ctx, table.Op{
		Action: table.Put, Key: side.key(), Set: table.Attrs{sideWrittenAt: table.Number(d.deps.Now().UnixMilli())},
		Expires: d.deps.Now().Add(sideItemTTL),
	})
	if err != nil {
		return fmt.Errorf("failed to record a side of a pipe: %w", err)
	}
	return nil
}

// drop deletes a sideItem.
func (d *Dialect) drop(ctx context.Context, side sideItem) error {
	if _, err := d.deps.Table.Write(ctx, table.Op{Action: table.Delete, Key: side.key()}); err != nil {
		return fmt.Errorf("failed to delete the record of a pipe: %w", err)
	}
	return nil
}

// sideItems reads the sideItems of a member.
func (d *Dialect) sideItems(ctx context.Context, group, member string) ([]sideItem, error) {
	items, err := table.QueryAll(ctx, d.deps.Table, table.Query{Partition: Partition + group, Prefix: member + "/"})
	if err != nil {
		return nil, fmt.Errorf("failed to read the pipes of a member: %w", err)
	}
	var all []sideItem
	for _, it := range items {
		_, conn, _ := strings.Cut(it.Key.Sort, "/")
		all = append(all, sideItem{group, member, gateway.Conn(conn)})
	}
	return all, nil
}
