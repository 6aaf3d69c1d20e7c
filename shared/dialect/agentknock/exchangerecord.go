package agentknock

import (
	"maps"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file defines the record of an exchange, converts it to and from its item, and applies its expiry on read.

// exchangeRecord is the stored form of an exchange. Its payloads are items of their own.
type exchangeRecord struct {
	Exchange
	ID     string
	Client string
	// Address and Network are set only for an initial pairing. They are the device address that the
	// client connected to, and the network address from which its request came.
	Address, Network string
	// Seq is its place in the order of acceptance. Version counts its changes, from 0.
	Seq     int64
	Version int64
	// Sizes are the sizes of the stored payloads.
	Sizes map[kind]int64
	// Conns are the connections of the client that have published or resumed it, the last one
	// first; at most maxConns. ConnAt is when the newest of them was opened.
	Conns  []gateway.Conn
	ConnAt time.Time
	// LastRepost says which message was last posted to the device again, and on which
	// connection, see repostID; 0 if none was.
	LastRepost int64
	// Resumed says that the client has asked for the state since it sent its last message,
	// so it needs no ack to know that this was accepted.
	Resumed bool
	// Behind says that the device did not ack the waiting message in time, so it is now delivered
	// after the others.
	Behind bool
	// ClientFrame and DeviceFrame are the ids of the frames of either side that have changed
	// it last, see core.Conn.FrameID. The frames of one connection are handled one at a time, so only
	// the last one can have left work undone.
	ClientFrame, DeviceFrame string
	// Deadline is when a live exchange expires; Ended is when it was settled or expired.
	Deadline time.Time
	Ended    time.Time
	// PlaceholderAt is set only in a placeholder. It is the time of the resume that has stored it; see placeholder.go.
	PlaceholderAt time.Time

	// indexed says that the exchange still has an entry in the index of live exchanges, from which the
	// usage counters are recomputed. The entry expires at the deadline.
	indexed bool
	// endedOnRead says that the stored item is still live, but the exchange was found expired when it was read.
	endedOnRead bool
}

// kinds are all kinds in their order.
var kinds = [...]kind{request, response, completion}

// of returns the state of the message of kind k.
func (x Exchange) of(k kind) Delivery {
	switch k {
	case request:
		return x.Request
	case response:
		return x.Response
	default:
		return x.Completion
	}
}

// isPairing reports whether the exchange is that of an initial pairing.
func (x *exchangeRecord) isPairing() bool { return x.Address != "" }

// isPlaceholder reports whether the record is no exchange, but only blocks a request; see placeholder.go.
func (x *exchangeRecord) isPlaceholder() bool { return !x.PlaceholderAt.IsZero() }

// lastFrameID is the id of the frame of one side that has changed the exchange last.
func (x *exchangeRecord) lastFrameID(fromDevice bool) string {
	if fromDevice {
		return x.DeviceFrame
	}
	return x.ClientFrame
}

func (x *exchangeRecord) setLastFrameID(fromDevice bool, id string) {
	if fromDevice {
		x.DeviceFrame = id
	} else {
		x.ClientFrame = id
	}
}

// bytes is the size of all stored payloads.
func (x *exchangeRecord) bytes() (n int64) {
	for _, size := range x.Sizes {
		n += size
	}
	return n
}

func (x *exchangeRecord) scope(k kind) scope { return scope{Client: x.Client, Request: x.ID, Kind: k} }

// sizeAttr names the attribute of a payload's size.
func sizeAttr(k kind) string {
	switch k {
	case request:
		return exchangeSize + string(request)
	case response:
		return exchangeSize + string(response)
	default:
		return exchangeSize + string(completion)
	}
}

// sparse builds attributes and omits zero values, since every release reads a missing attribute as zero.
type sparse table.Attrs

func (a sparse) number(name string, n int64) {
	if n != 0 {
		a[name] = table.Number(n)
	}
}

func (a sparse) flag(name string, set bool) { a.number(name, int64(boolToInt(set))) }

func (a sparse) text(name, text string) {
	if text != "" {
		a[name] = table.String(text)
	}
}

func (a sparse) time(name string, at time.Time) {
	if !at.IsZero() {
		a[name] = table.Number(at.UnixMilli())
	}
}

func (x *exchangeRecord) attrs() table.Attrs {
	a := make(sparse, 14)                        // enough for an ordinary exchange
	a[exchangeVersion] = table.Number(x.Version) // written even if 0, because a condition compares it
	a.text(exchangeClient, x.Client)
	a.number(exchangeSeq, x.Seq)
	a.number(exchangePhase, int64(x.Phase))
	a.number(exchangeRequest, int64(x.Request))
	a.number(exchangeResponse, int64(x.Response))
	a.number(exchangeCompletion, int64(x.Completion))
	for k, size := range x.Sizes {
		a[sizeAttr(k)] = table.Number(size)
	}
	for i, c := range x.Conns {
		a[exchangeConns[i]] = table.String(string(c))
	}
	a.flag(exchangeResumed, x.Resumed)
	a.flag(exchangeBehind, x.Behind)
	a.number(exchangeLastRepost, x.LastRepost)
	a.text(exchangeAddress, x.Address)
	a.text(exchangeNetwork, x.Network)
	a.text(exchangeClientFrame, x.ClientFrame)
	a.text(exchangeDeviceFrame, x.DeviceFrame)
	a.time(exchangeConnAt, x.ConnAt)
	a.time(exchangeDeadline, x.Deadline)
	a.time(exchangeEnded, x.Ended)
	a.time(exchangePlaceholderAt, x.PlaceholderAt)
	return table.Attrs(a)
}

func exchangeRecordFrom(id string, a table.Attrs) *exchangeRecord {
	x := &exchangeRecord{
		Phase:      Phase(a[exchangePhase].Num()),
		Request:    Delivery(a[exchangeRequest].Num()),
		Response:   Delivery(a[exchangeResponse].Num()),
		Completion: Delivery(a[exchangeCompletion].Num()),
		ID:         id, Client: a[exchangeClient].Str(), Address: a[exchangeAddress].Str(), Network: a[exchangeNetwork].Str(),
		Seq: a[exchangeSeq].Num(), Version: a[exchangeVersion].Num(),
		Sizes:  make(map[kind]int64),
		ConnAt: timeFrom(a[exchangeConnAt]), LastRepost: a[exchangeLastRepost].Num(), Resumed: a[exchangeResumed].Num() == 1,
		Behind:      a[exchangeBehind].Num() == 1,
		ClientFrame: a[exchangeClientFrame].Str(), DeviceFrame: a[exchangeDeviceFrame].Str(),
		Deadline: timeFrom(a[exchangeDeadline]), Ended: timeFrom(a[exchangeEnded]), PlaceholderAt: timeFrom(a[exchangePlaceholderAt]),
	}
	for _, k := range kinds {
		if v, ok := a[sizeAttr(k)]; ok {
			x.Sizes[k] = v.Num()
		}
	}
	for _, name := range exchangeConns {
		if v, ok := a[name]; ok {
			x.Conns = append(x.Conns, gateway.Conn(v.Str()))
		}
	}
	x.indexed = x.Live()
	return x
}

// timeFrom reads a time in Unix milliseconds. A missing attribute is the zero time.
func timeFrom(v table.Value) time.Time {
	if v.Kind() == 0 {
		return time.Time{}
	}
	return time.UnixMilli(v.Num())
}

// applyExpiry brings a stored exchange up to date: since it was written it may have expired, by its
// deadline or because its client was revoked, and its state may have been forgotten.
func (x *exchangeRecord) applyExpiry(now time.Time, revoked bool, lim *Limits) {
	if x.Live() && (revoked || !now.Before(x.Deadline)) { // the item still says that it is live
		x.indexed = now.Before(x.Deadline)
		x.Exchange, _ = x.Next(End)
		x.Ended = x.Deadline
		x.endedOnRead = true
		if now.Before(x.Deadline) {
			x.Ended = now
		}
	}
	if !x.Live() && x.Phase != Void && !now.Before(x.Ended.Add(lim.RecoveryTTL)) {
		x.Exchange, _ = x.Next(Forget)
	}
}

// keepUntil is when the item may expire: the state can no longer be asked for, and the id
// is too old for a new exchange.
func (x *exchangeRecord) keepUntil(lim *Limits) time.Time {
	end := x.Ended
	if x.Live() {
		end = x.Deadline
	}
	end = end.Add(lim.RecoveryTTL)
	if end.Before(usedUntil(x.ID)) {
		return usedUntil(x.ID)
	}
	return end
}

// An exchange is associated with the connections on which its client has published or
// resumed it. The newest would be enough if it were known, but the frames of two connections
// come in any order, and a connection whose network is gone looks alive. So the last few
// connections get receipts and responses.

// maxConns is how many connections of its client an exchange is associated with.
const maxConns = 4

// associate makes c the exchange's first connection, and drops those that the front knows to be gone. at is when c was opened.
func (x *exchangeRecord) associate(c gateway.Conn, at time.Time, gone func(gateway.Conn) bool) {
	conns := []gateway.Conn{c}
	for _, other := range x.Conns {
		if other != c && len(conns) < maxConns && !gone(other) {
			conns = append(conns, other)
		}
	}
	x.Conns = conns
	if at.After(x.ConnAt) {
		x.ConnAt = at
	}
}

// isLatestConn reports whether c is the connection that was associated last.
func (x *exchangeRecord) isLatestConn(c gateway.Conn) bool {
	return len(x.Conns) > 0 && x.Conns[0] == c
}

// repostID identifies a repost of the message that waits for the device's ack, on the device's current connection. It
// is twice the connection's epoch for a request, and one more for a completion. possible is false if no message waits,
// or if the connection does not take it yet.
func (x *exchangeRecord) repostID(device *core.Member) (id int64, possible bool) {
	if device == nil || !hasConn(device) || !x.Live() {
		return 0, false
	}
	switch {
	case x.Request == Accepted && takesMessages(device):
		return 2 * device.Epoch, true
	case x.Request == Delivered && x.Completion == Accepted && greeted(device):
		return 2*device.Epoch + 1, true
	}
	return 0, false
}

// nextVersion returns a copy of x with Version incremented.
func (x *exchangeRecord) nextVersion() *exchangeRecord {
	after := *x
	after.Sizes = maps.Clone(x.Sizes)
	after.Version++
	return &after
}

// dropSizes drops the sizes of messages that no longer wait.
func (x *exchangeRecord) dropSizes() {
	for _, k := range kinds {
		if x.of(k) != Accepted {
			delete(x.Sizes, k)
		}
	}
}

// has reports whether the payload of a message is stored.
func (x *exchangeRecord) has(k kind) bool {
	_, ok := x.Sizes[k]
	return ok
}
