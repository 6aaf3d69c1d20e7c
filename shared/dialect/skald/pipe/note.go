package pipe

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"blindpost/shared/dialect/skald/pipewire"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Partition is the prefix of the partitions of notes. They are useless without their
// connections.
const Partition = "pipe/"

// note says that a connection is a member's side of a pipe, so that it can be found when the
// member is removed. It is there from before the connection is a side to its end. Should the
// end never be reported, the next removal drops it.
type note struct {
	group, member string
	conn          gateway.Conn
}

// noteAt is the only attribute of a note: when it was written, in Unix milliseconds.
const noteAt = "at"

// noteTTL is longer than any pipe lasts.
const noteTTL = 365 * 24 * time.Hour

func (n note) key() table.Key {
	return table.Key{Partition: Partition + n.group, Sort: n.member + "/" + string(n.conn)}
}

// addressMark begins the peer's network in the record of a connection, behind the challenge. It is
// there until the note replaces it, because Frame may run in another process than Connect.
const addressMark = 0

func keepAddress(c *core.Conn, ip netip.Addr) {
	c.Private = append(append(c.Private, addressMark), gateway.Subscriber(ip).Addr().AsSlice()...)
}

// addressOf returns what keepAddress has kept; it is invalid if there is none.
func addressOf(c *core.Conn) netip.Addr {
	ip, _ := netip.AddrFromSlice(bytes.TrimPrefix(c.Private[pipewire.Size:], []byte{addressMark}))
	return ip
}

// noteOf reads the note of a connection from its record, behind the challenge.
func noteOf(c *core.Conn) (note, bool) {
	if len(c.Private) <= pipewire.Size || c.Private[pipewire.Size] == addressMark {
		return note{}, false
	}
	group, member, _ := strings.Cut(string(c.Private[pipewire.Size:]), "\n")
	return note{group, member, c.ID}, true
}

// write makes the note, after the record that says what to drop.
func (d *Dialect) write(ctx context.Context, c *core.Conn, n note) error {
	c.Private = append(c.Private[:pipewire.Size:pipewire.Size], n.group+"\n"+n.member...)
	if err := d.core.Conns.Save(ctx, c); err != nil {
		return err
	}
	_, err := d.core.Table.Write(ctx, table.Op{
		Action: table.Put, Key: n.key(), Set: table.Attrs{noteAt: table.Number(d.core.Now().UnixMilli())},
		Expires: d.core.Now().Add(noteTTL),
	})
	if err != nil {
		return fmt.Errorf("failed to note a side of a pipe: %w", err)
	}
	return nil
}

func (d *Dialect) drop(ctx context.Context, n note) error {
	if _, err := d.core.Table.Write(ctx, table.Op{Action: table.Delete, Key: n.key()}); err != nil {
		return fmt.Errorf("failed to drop the note of a pipe: %w", err)
	}
	return nil
}

func (d *Dialect) notes(ctx context.Context, group, member string) ([]note, error) {
	items, err := table.QueryAll(ctx, d.core.Table, table.Query{Partition: Partition + group, Prefix: member + "/"})
	if err != nil {
		return nil, fmt.Errorf("failed to read the pipes of a member: %w", err)
	}
	var all []note
	for _, it := range items {
		_, conn, _ := strings.Cut(it.Key.Sort, "/")
		all = append(all, note{group, member, gateway.Conn(conn)})
	}
	return all, nil
}
