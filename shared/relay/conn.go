package relay

import (
	"slices"
	"strings"
	"time"

	"blindpost/shared/base/rate"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// ConnPartition is the prefix of the partitions of connection records. They
// may live in a table that forgets them on restart, when the connections are
// gone too.
const ConnPartition = "c/"

// Conn is the record of one connection. A dialect gets it with every event and
// saves it with [Relay.SaveConn] when it has changed something. The events of
// one connection come one after another, so no other handler writes it.
type Conn struct {
	ID      gateway.Conn
	Dialect string
	At      time.Time // when it connected

	// Group, Member, Epoch and Role are empty until Join.
	Group  string
	Member string
	Epoch  int64
	Role   string

	// Admitted says that admission is complete: from now on the core holds the
	// member during a frame. Until then the dialect does, since only the dialect
	// learns which member it is. The dialect sets it.
	Admitted bool

	// Drain belongs to the keeper of what waits for the member; see Relay.SaveDrain.
	Drain Drain

	// Private belongs to the dialect (for example a challenge).
	Private []byte

	// EndCode is the code that the connection has ended with, during Disconnected only; 0 if no
	// front has said so.
	EndCode gateway.CloseCode

	// DrainDue is the time that DrainLater was given, in Unix milliseconds, during that job only.
	// The clock cannot tell a keeper that its job has come: it may lag, or have been set back.
	DrainDue int64

	// messages and control count its frames where handlers run in many processes.
	messages rate.Window
	control  rate.Window
	// counted is the frame that the windows have counted last, frame the one
	// that is being handled; see gateway.FrameEvent.ID.
	counted string
	frame   string
	// done are the last frames that were handled to the end, the newest at the end; see Done.
	done []string
	// again says that the Connect that is being handled was handled before.
	again bool
	// openBy is set during Connect only, pause during a frame.
	openBy time.Time
	pause  time.Duration

	// after is the connection before, as long as frames of it may still be under
	// way; see awaitTurn.
	after gateway.Conn
	// overdue is that connection, once this one has stopped waiting for it. Only stopWaiting
	// writes it.
	overdue gateway.Conn
	// memberLeft says that the member has left, and that all that follows is done:
	// only the record remains.
	memberLeft bool

	// lane is that of the member when this connection joined.
	lane string

	// acks and envelope: see Acknowledges and LastEnvelope.
	acks     bool
	envelope int64

	// closed says that we close the connection; see Relay.Close.
	closed bool
	// kept is the record as it was read; see Kept.
	kept table.Attrs

	// stale says that the record was remembered and not read, so it must not be saved. ahead
	// is what was read for the frame that is being handled. See shortcut.go.
	stale bool
	ahead *membersAhead
}

// membersAhead are the items of the sender of a message and of its recipient.
type membersAhead struct {
	to    string
	items []table.Item
}

// Drain is how far the frames that wait for a member are posted to its connection.
type Drain struct {
	// Posted is the number of the last one; numbers grow.
	Posted int64
	// Paused is the mark whose confirmation the drain waits for; 0: it does not wait.
	Paused int64
}

// Joined reports whether a member stands behind the connection.
func (c *Conn) Joined() bool { return c.Group != "" }

// Left reports whether that member has left, though the connection has not ended.
func (c *Conn) Left() bool { return c.memberLeft }

// Kept returns an attribute of the keeper, which it has written with [Relay.ChangeConn]. Its names
// are none of the core's. They are for many processes: in one, SaveConn drops them.
func (c *Conn) Kept(name string) table.Value { return c.kept[name] }

// EachKept visits the attributes of the keeper with a prefix, without it.
func (c *Conn) EachKept(prefix string, visit func(name string, v table.Value)) {
	eachWith(c.kept, prefix, visit)
}

func eachWith(a table.Attrs, prefix string, visit func(name string, v table.Value)) {
	for name, v := range a {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			visit(rest, v)
		}
	}
}

// FrameID is the id of the frame that is being handled, unique over all
// connections, and the same when the frame is delivered again; "" where the front
// never delivers a frame again.
func (c *Conn) FrameID() string {
	if c.frame == "" {
		return ""
	}
	return string(c.ID) + "/" + c.frame
}

// EventID is the part of FrameID that the front has given: enough where one sender is
// meant.
func (c *Conn) EventID() string { return c.frame }

// Lane is the lane of the member when it joined with this connection.
func (c *Conn) Lane() string { return c.lane }

// Again says, during Connect, that an earlier Connect of this connection has saved
// the record, and that its answer was lost. Then the dialect answers as it did before.
func (c *Conn) Again() bool { return c.again }

// OpenBy, during Connect, has the connection refused if it is not open at that time: a job
// of that time that is to look at the connection would not find it, and no other one looks.
func (c *Conn) OpenBy(at time.Time) { c.openBy = at }

// Pause has the frames behind the one that is being handled wait for so long. It is for a
// frame that is over a limit and must not be refused, and much shorter than a handler may run.
// A function does not wait: it would hold a call that all connections share.
func (c *Conn) Pause(d time.Duration) { c.pause = d }

// maxDone is how many frames a queue hands over, and takes back, at a time.
const maxDone = 10

// Done notes that the frame that is being handled must not be handled a second time if
// it is delivered again; see [Conn.WasDone]. A frame whose second handling changes
// nothing, nor undoes what a later frame has changed, does not need it. The caller saves
// c, or calls SaveDone instead.
func (c *Conn) Done() {
	if c.frame == "" || c.WasDone() {
		return
	}
	c.done = append(c.done, c.frame)
	c.done = c.done[max(0, len(c.done)-maxDone):]
}

// WasDone reports whether the frame that is being handled was Done before.
func (c *Conn) WasDone() bool { return c.frame != "" && slices.Contains(c.done, c.frame) }

func (c *Conn) admitted() bool { return c.Joined() && c.Admitted }

func connKey(id gateway.Conn) table.Key {
	return table.Key{Partition: ConnPartition + string(id), Sort: "c"}
}

func (c *Conn) attrs() table.Attrs {
	a := table.Attrs{
		recDialect: table.String(c.Dialect),
		recAt:      table.Number(c.At.UnixMilli()),
	}
	if c.Group != "" {
		a[recGroup] = table.String(c.Group)
		a[recMember] = table.String(c.Member)
		a[recEpoch] = table.Number(c.Epoch)
		a[recRole] = table.String(c.Role)
		a[recLane] = table.String(c.lane)
	}
	if c.after != "" {
		a[recAfter] = table.String(string(c.after))
	}
	if c.memberLeft {
		a[recLeft] = table.Number(1)
	}
	if c.Private != nil {
		a[recPrivate] = table.Bytes(c.Private)
	}
	if c.Admitted {
		a[recAdmitted] = table.Number(1)
	}
	if c.acks {
		a[recAcks] = table.Number(1)
	}
	if c.envelope != 0 {
		a[recEnvelope] = table.Number(c.envelope)
	}
	putWindow(a, c.messages, recMessagesStart, recMessages)
	putWindow(a, c.control, recControlStart, recControl)
	if c.counted != "" {
		a[recCounted] = table.String(c.counted)
	}
	if len(c.done) > 0 {
		a[recDone] = c.doneAttr()
	}
	if c.Drain.Posted != 0 {
		a[recDrained] = table.Number(c.Drain.Posted)
	}
	if c.Drain.Paused != 0 {
		a[recDrainPaused] = table.Number(c.Drain.Paused)
	}
	return a
}

func (c *Conn) doneAttr() table.Value { return table.String(strings.Join(c.done, "\n")) }

func connFrom(id gateway.Conn, it table.Item) *Conn {
	a := it.Attrs
	c := &Conn{
		ID:         id,
		Dialect:    a[recDialect].Str(),
		At:         time.UnixMilli(a[recAt].Num()),
		Group:      a[recGroup].Str(),
		Member:     a[recMember].Str(),
		Epoch:      a[recEpoch].Num(),
		Role:       a[recRole].Str(),
		Admitted:   a[recAdmitted].Num() == 1,
		Private:    a[recPrivate].Raw(),
		messages:   windowFrom(a, recMessagesStart, recMessages),
		control:    windowFrom(a, recControlStart, recControl),
		counted:    a[recCounted].Str(),
		after:      gateway.Conn(a[recAfter].Str()),
		overdue:    gateway.Conn(a[recOverdue].Str()),
		memberLeft: a[recLeft].Num() == 1,
		lane:       a[recLane].Str(),
		Drain:      Drain{Posted: a[recDrained].Num(), Paused: a[recDrainPaused].Num()},
		acks:       a[recAcks].Num() == 1,
		envelope:   a[recEnvelope].Num(),
		kept:       a,
		closed:     a[recClosed].Num() == 1,
	}
	if v := a[recDone].Str(); v != "" {
		c.done = strings.Split(v, "\n")
	}
	return c
}

func windowFrom(a table.Attrs, start, n string) rate.Window {
	v, ok := a[start]
	if !ok {
		return rate.Window{}
	}
	return rate.Window{Start: time.UnixMilli(v.Num()), N: a[n].Num()}
}

func putWindow(a table.Attrs, w rate.Window, start, n string) {
	if w.N != 0 {
		a[start] = table.Number(w.Start.UnixMilli())
		a[n] = table.Number(w.N)
	}
}
