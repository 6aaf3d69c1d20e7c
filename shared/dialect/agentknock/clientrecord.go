package agentknock

import (
	"cmp"
	"errors"
	"math"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/table"
)

// This file defines the stored form of a client, and the usage counters by which clients and devices are limited.

// States of a client. A client starts as pending, until its device activates or revokes it.
const (
	statePending   = "pending"
	stateActive    = "active"
	stateSuspended = "suspended"
	stateRevoked   = "revoked"
)

// clientRecord is a client as it is stored. The first request of its initial pairing
// creates it.
type clientRecord struct {
	ID      string
	State   string
	Token   []byte // hashed; nil when revoked
	Address string // the pairing address at which the client found the device; not an IP address
	// Changed is the id of the device's frame that last set State, by which a redelivery is detected.
	Changed string
	// Epoch is that of the device's connection on which that frame arrived. A late frame from an older
	// connection may only revoke the client; see writeState.
	Epoch int64
	usage
	// isNew says that the record is not stored yet.
	isNew bool
}

// isRevoked reports whether the client is revoked. c may be nil.
func (c *clientRecord) isRevoked() bool { return c != nil && c.State == stateRevoked }

// usage holds the counters that are checked against the limits of a client or of a device.
type usage struct {
	Open, Bytes int64       // open exchanges, and bytes of stored payloads
	Began       rate.Window // the number of exchanges begun in the current rate-limit window, and its start
	Seq         int64       // the sequence number of the latest exchange; devices only
	// Pairings counts the initial pairings in the same rate-limit window; devices only.
	Pairings pairingRate
	// Changes is a version number for optimistic locking. It keeps store.recount, which recomputes Open and Bytes,
	// from overwriting a concurrent increment.
	Changes int64
}

func usageFrom(a table.Attrs) usage {
	return usage{
		Began: rate.Window{Start: time.UnixMilli(a[attrRateStart].Num()), N: a[attrRateCount].Num()},
		Open:  a[attrOpen].Num(), Bytes: a[attrBytes].Num(), Seq: a[attrSeq].Num(),
		Changes: a[attrChangeCount].Num(), Pairings: pairingRateFrom(a),
	}
}

func (u usage) attrs() table.Attrs {
	return table.Attrs{
		attrOpen: table.Number(u.Open), attrBytes: table.Number(u.Bytes), attrRateCount: table.Number(u.Began.N),
		attrRateStart: table.Number(u.Began.Start.UnixMilli()), attrSeq: table.Number(u.Seq),
		attrChangeCount: table.Number(u.Changes),
	}
}

// ifUnchanged is the condition that the counters are as they were read.
func (u usage) ifUnchanged() []table.Cond {
	return []table.Cond{table.IfEqual(attrChangeCount, table.Number(u.Changes))}
}

// noLimit is the value that turns a limit off.
const noLimit = 0

// countExchange counts a new exchange against a per-minute limit, which may be noLimit. It returns 0 if the
// exchange is allowed, and otherwise the time until the rate-limit window ends.
func (u *usage) countExchange(now time.Time, limit int64) (wait time.Duration) {
	if u.Began.Over(now) {
		u.Pairings = pairingRate{}
	}
	within := u.Began.Take(now, 1, cmp.Or(limit, math.MaxInt64))
	if !within {
		return u.Began.Left(now)
	}
	return 0
}

func (c *clientRecord) attrs() table.Attrs {
	a := c.usage.attrs()
	a[clientState] = table.String(c.State)
	a[clientAddress] = table.String(c.Address)
	if c.Token != nil {
		a[clientToken] = table.Bytes(c.Token)
	}
	return a
}

func clientFrom(id string, a table.Attrs) *clientRecord {
	return &clientRecord{
		ID: id, State: a[clientState].Str(), Token: a[clientToken].Raw(), Address: a[clientAddress].Str(), Changed: a[clientChanged].Str(),
		Epoch: a[clientEpoch].Num(), usage: usageFrom(a),
	}
}

// errNoDevice says that the device was deleted.
var errNoDevice = errors.New("device is gone")
