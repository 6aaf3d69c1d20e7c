package aelos

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file implements core.Operated, through which an operator inspects a boat and its viewers.
// The relay has no lasting record of either: the token service decides who may connect.

// GroupOf implements core.Operated.
func (d *Dialect) GroupOf(it table.Item) (string, bool) {
	return it.Key.Partition, it.Key == rosterKey(it.Key.Partition) && strings.HasPrefix(it.Key.Partition, Partition)
}

// DescribesPeers implements core.Operated.
func (d *Dialect) DescribesPeers(k table.Key) bool { return strings.HasPrefix(k.Partition, Partition) }

// IsNamed reports whether name, of the form aelos/ORGANISATION/BOAT, refers to group. A group's id
// is a hash of the two parts.
func (d *Dialect) IsNamed(group, name string) bool {
	org, boat, _ := strings.Cut(strings.TrimPrefix(name, Partition), "/")
	return group == groupOf(org, boat)
}

// Locate returns the key of a group's item, if id is the whole id of a group, or aelos/ORGANISATION/BOAT.
func (d *Dialect) Locate(id string) (key table.Key, complete bool) {
	bare := strings.TrimPrefix(id, Partition)
	if org, boat, named := strings.Cut(bare, "/"); named {
		return rosterKey(groupOf(org, boat)), true
	}
	_, err := hex.DecodeString(bare)
	return rosterKey(strings.ToLower(id)), err == nil && len(bare) == hex.EncodedLen(sha256.Size)
}

// Peers returns the boat and its viewers. A viewer's id is its tag, which the relay assigned to its
// connection.
func (d *Dialect) Peers(ctx context.Context, group string) ([]core.Peer, error) {
	r, err := d.rosters.loadShared(ctx, group)
	if err != nil {
		return nil, err
	}
	var peers []core.Peer
	if r.Boat != nil {
		peers = append(peers, core.Peer{ID: roleBoat, Role: roleBoat, Conns: []gateway.Conn{r.Boat.Conn}})
	}
	for i := range r.Viewers {
		v := &r.Viewers[i]
		peers = append(peers, core.Peer{ID: v.Tag.String(), Role: roleViewer, Conns: []gateway.Conn{v.Conn}})
	}
	return peers, nil
}

// Suspension returns no close code, because a boat cannot be suspended.
func (d *Dialect) Suspension() (gateway.CloseCode, string) { return 0, "" }

var errTokens = fmt.Errorf("the token service decides who may connect: %w", core.ErrCannot)

// Revoke implements core.Operated.
func (d *Dialect) Revoke(context.Context, string, string) error { return errTokens }

// DropWaiting implements core.Operated: no messages are stored, so there are none to drop.
func (d *Dialect) DropWaiting(context.Context, string, string) (int, error) { return 0, nil }

// ForgetGroup implements core.Operated. It always fails, because a boat with a valid token could come back at once.
func (d *Dialect) ForgetGroup(context.Context, string) error { return errTokens }
