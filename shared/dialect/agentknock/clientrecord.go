package agentknock

import (
	"cmp"
	"errors"
	"math"
	"time"

	"blindpost/shared/base/rate"
	"blindpost/shared/table"
)

// States of a client.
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
	Address string
	// Changed is the id of the frame that has set the state last, see core.Conn.FrameID.
	Changed string
	// Epoch is the sequence number of the device connection on which that frame arrived.
	Epoch int64
	usage
	// isNew says that the record is not stored yet.
	isNew bool
}

// usage holds the counters of a client or of a device. Only a device has Seq, the number
// of its last exchange.
type usage struct {
	Open, Bytes int64       // open exchanges, and bytes of stored payloads
	Began       rate.Window // the rate window for new exchanges
	Seq         int64
	// Pairings counts the initial pairings within Began. Only a device has it.
	Pairings pairingRate
	// Changes counts the updates of the counters. A recount is written only if it has not changed
	// since it was read.
	Changes int64
}

func usageFrom(a table.Attrs) usage {
	return usage{
		Began: rate.Window{Start: time.UnixMilli(a[attrWindow].Num()), N: a[attrBegan].Num()},
		Open:  a[attrOpen].Num(), Bytes: a[attrBytes].Num(), Seq: a[attrSeq].Num(),
		Changes: a[attrChange].Num(), Pairings: pairingRateFrom(a),
	}
}

func (u usage) attrs() table.Attrs {
	return table.Attrs{
		attrOpen: table.Number(u.Open), attrBytes: table.Number(u.Bytes), attrBegan: table.Number(u.Began.N),
		attrWindow: table.Number(u.Began.Start.UnixMilli()), attrSeq: table.Number(u.Seq),
		attrChange: table.Number(u.Changes),
	}
}

// unchanged is the condition that the counters are as they were read.
func (u usage) unchanged() []table.Cond {
	return []table.Cond{table.IfEqual(attrChange, table.Number(u.Changes))}
}

// begin counts a new exchange in its window; if there are too many, it returns how long
// to wait.
func (u *usage) begin(now time.Time, limit int64) (wait time.Duration) {
	if u.Began.Over(now) {
		u.Pairings = pairingRate{}
	}
	if !u.Began.Take(now, 1, cmp.Or(limit, math.MaxInt64)) {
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
