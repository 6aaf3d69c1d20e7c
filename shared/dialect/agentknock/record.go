package agentknock

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Prefixes of the partitions of the dialect.
const (
	devicePartition  = "ak/"  // one generation of a device
	addressPartition = "aka/" // the device at an address
	attemptPartition = "akp/" // an admitted pairing attempt
	// SocketPartition is the prefix of the partitions that list the connections of
	// clients. They may live in a table that forgets them on restart, when the
	// connections are gone too.
	SocketPartition = "aks/"
)

// deviceKeys says where the data of one generation of a device is stored. A device that is deleted and
// claimed again gets a new generation, so it never sees the old data.
type deviceKeys struct {
	device     string
	generation string
}

func (keys deviceKeys) partition() string {
	return devicePartition + keys.device + "/" + keys.generation
}
func (keys deviceKeys) group() string { return groupOf(keys.device) }

func (keys deviceKeys) key(sort string) table.Key {
	return table.Key{Partition: keys.partition(), Sort: sort}
}

const (
	countersSort = "n"
	clientSort   = "c/"
	exchangeSort = "e/"
	openSort     = "o/"
	payloadSort  = "p/"
)

func (keys deviceKeys) clientKey(client string) table.Key { return keys.key(clientSort + client) }
func (keys deviceKeys) exchangeKey(id string) table.Key   { return keys.key(exchangeSort + id) }
func (keys deviceKeys) openKey(seq int64) table.Key       { return keys.key(openSort + seqSort(seq)) }

func seqSort(seq int64) string { return fmt.Sprintf("%016x", seq) }

// seqOf returns the number in the sort key of an entry, or 0 if it has none.
func seqOf(sort string) int64 {
	seq, err := strconv.ParseInt(strings.TrimPrefix(sort, openSort), 16, 64)
	if err != nil {
		return 0
	}
	return seq
}

func (keys deviceKeys) payloadKey(id string, k kind) table.Key {
	return keys.key(payloadSort + id + "/" + string(k))
}

// record is the stored form of an exchange: one request with its response and completion.
type record struct {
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
	// Reminded says which message was last posted to the device again, and on which
	// connection, see claimRepost; 0 if none was.
	Reminded int64
	// Heard says that the client has asked for the state since it sent its last message,
	// so it needs no ack to know that this was accepted.
	Heard bool
	// Behind says that the device did not ack the waiting message in time, so it is now delivered
	// after the others.
	Behind bool
	// ClientFrame and DeviceFrame are the ids of the frames of either side that have changed
	// it last, see core.Conn.FrameID. The frames of one connection come in order, so only
	// the last one can be delivered again.
	ClientFrame, DeviceFrame string
	// Deadline is when a live exchange expires; Ended is when it was settled or expired.
	Deadline time.Time
	Ended    time.Time
	// Fence is set if the record is only a placeholder that blocks a request which was overtaken by
	// its resume. It is the time of that resume; see writeFence.
	Fence time.Time

	// indexed says that the exchange still has an entry in the index of live exchanges, from which the
	// usage counters are recomputed. The entry expires at the deadline.
	indexed bool
	// stale says that the exchange has expired since the item was written.
	stale bool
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

// lastFrameID is the id of the frame of one side that has changed the exchange last.
func (x *record) lastFrameID(device bool) *string {
	if device {
		return &x.DeviceFrame
	}
	return &x.ClientFrame
}

// bytes is the size of all stored payloads.
func (x *record) bytes() (n int64) {
	for _, size := range x.Sizes {
		n += size
	}
	return n
}

func (x *record) scope(k kind) scope { return scope{Client: x.Client, Request: x.ID, Kind: k} }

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

// sparse builds attributes and omits zero values, since every version reads a missing attribute as zero.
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

func (x *record) attrs() table.Attrs {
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
	a.flag(exchangeHeard, x.Heard)
	a.flag(exchangeBehind, x.Behind)
	a.number(exchangeReminded, x.Reminded)
	a.text(exchangeAddress, x.Address)
	a.text(exchangeNetwork, x.Network)
	a.text(exchangeClientFrame, x.ClientFrame)
	a.text(exchangeDeviceFrame, x.DeviceFrame)
	a.time(exchangeConnAt, x.ConnAt)
	a.time(exchangeDeadline, x.Deadline)
	a.time(exchangeEnded, x.Ended)
	a.time(exchangeFence, x.Fence)
	return table.Attrs(a)
}

func recordFrom(id string, a table.Attrs) *record {
	x := &record{
		Exchange: Exchange{
			Phase:      Phase(a[exchangePhase].Num()),
			Request:    Delivery(a[exchangeRequest].Num()),
			Response:   Delivery(a[exchangeResponse].Num()),
			Completion: Delivery(a[exchangeCompletion].Num()),
		},
		ID: id, Client: a[exchangeClient].Str(), Address: a[exchangeAddress].Str(), Network: a[exchangeNetwork].Str(),
		Seq: a[exchangeSeq].Num(), Version: a[exchangeVersion].Num(),
		Sizes:  make(map[kind]int64),
		ConnAt: timeFrom(a[exchangeConnAt]), Reminded: a[exchangeReminded].Num(), Heard: a[exchangeHeard].Num() == 1,
		Behind:      a[exchangeBehind].Num() == 1,
		ClientFrame: a[exchangeClientFrame].Str(), DeviceFrame: a[exchangeDeviceFrame].Str(),
		Deadline: timeFrom(a[exchangeDeadline]), Ended: timeFrom(a[exchangeEnded]), Fence: timeFrom(a[exchangeFence]),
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

func timeFrom(v table.Value) time.Time {
	if v.Kind() == 0 {
		return time.Time{}
	}
	return time.UnixMilli(v.Num())
}

// applyExpiry brings a stored exchange up to date: since it was written it may have expired, by its
// deadline or because its client was revoked, and its state may have been forgotten.
func (x *record) applyExpiry(now time.Time, revoked bool, lim *Limits) {
	if x.Live() && (revoked || !now.Before(x.Deadline)) {
		x.indexed = now.Before(x.Deadline)
		x.Exchange, _ = x.Next(End)
		x.Ended = x.Deadline
		x.stale = true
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
func (x *record) keepUntil(lim *Limits) time.Time {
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

// openAttrs returns the attributes of a live exchange's entry.
func (x *record) openAttrs() table.Attrs {
	a := sparse{}
	a.text(openID, x.ID)
	a.text(openClient, x.Client)
	a.number(openBytes, x.bytes())
	a.time(openDeadline, x.Deadline)
	a.text(openAddress, x.Address)
	a.text(openNetwork, x.Network)
	a.flag(string(request), x.Request == Accepted)
	a.flag(string(completion), x.Completion == Accepted)
	a.flag(openBehind, x.Behind)
	return table.Attrs(a)
}

// entry is an item in a device's index of live exchanges, which is sorted in the order of acceptance.
type entry struct {
	sort, id, client    string
	address, network    string
	bytes               int64
	request, completion bool // whether it waits for the device
	behind              bool // whether it comes after the others
	// deadline is that of the exchange. The item stays up to a second longer.
	deadline time.Time
}

func entryFrom(it table.Item) entry {
	a := it.Attrs
	deadline := it.Expires
	if v, ok := a[openDeadline]; ok {
		deadline = timeFrom(v)
	}
	return entry{
		sort: it.Key.Sort, id: a[openID].Str(), client: a[openClient].Str(), bytes: a[openBytes].Num(),
		address: a[openAddress].Str(), network: a[openNetwork].Str(), deadline: deadline,
		request: a[string(request)].Num() == 1, completion: a[string(completion)].Num() == 1, behind: a[openBehind].Num() == 1,
	}
}

// live reports whether the exchange has not expired.
func (e entry) live(now time.Time) bool { return now.Before(e.deadline) }

// seq is the place of the exchange in the order of acceptance.
func (e entry) seq() int64 { return seqOf(e.sort) }

// kinds are the messages that wait for the device at a time, in their order.
func (e entry) kinds(now time.Time) (all []kind) {
	if e.live(now) && e.request {
		all = append(all, request)
	}
	if e.live(now) && e.completion {
		all = append(all, completion)
	}
	return all
}

// waits reports whether a message of the exchange waits for the device.
func (e entry) waits(now time.Time) bool { return e.live(now) && (e.request || e.completion) }

// An exchange is associated with the connections on which its client has published or
// resumed it. The newest would be enough if it were known: but frames of two connections
// come in any order, and a connection whose network is gone looks alive. So the last few
// connections get receipts and responses.

// maxConns is how many connections of its client an exchange is associated with.
const maxConns = 4

// associate puts a connection first, and drops those that the front knows to be gone.
func (x *record) associate(c gateway.Conn, at time.Time, gone func(gateway.Conn) bool) {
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

// claimRepost reports whether the message that the device has not acked is to be posted again,
// and notes that it was. That happens once per message and connection of the device:
// otherwise a client could cause any number of posts.
func (x *record) claimRepost(device *core.Member) bool {
	if device == nil || device.Conn == "" || !x.Live() {
		return false
	}
	// One number encodes both the device's connection (its epoch, a sequence number) and the message: twice the
	// epoch for a request, and one more for a completion.
	mark := 2 * device.Epoch
	switch {
	case x.Request == Accepted && takesMessages(device):
	case x.Request == Delivered && x.Completion == Accepted && greeted(device):
		mark++
	default:
		return false
	}
	if x.Reminded == mark {
		return false
	}
	x.Reminded = mark
	return true
}
