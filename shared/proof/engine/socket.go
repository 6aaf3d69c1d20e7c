package engine

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"blindpost/shared/gateway"
)

// Socket is one connection with both its ends.
type Socket struct {
	ID   gateway.Conn
	Path string
	// Name is what a trace calls its peer.
	Name string
	// Owner belongs to the world.
	Owner any
	// Serial exempts it from Plan.Dispatch.
	Serial bool
	// Code is with which the relay has closed it, 0 if it has not.
	Code gateway.CloseCode
	// Dialed is the step at which it was dialed, OpenedAt the time at which it was open, by
	// the relay's clock.
	Dialed    int
	OpenedAt  time.Time
	activeAt  time.Time // by the relay's clock
	opened    time.Time
	idleAfter time.Duration // as the handler wants it, 0: as the front does it

	engine *Engine
	warm   *process // see frameProcess

	// The front.
	open      bool // Connect has returned
	closed    bool // no more can be posted
	gone      bool // Gone answers true
	up        []*event
	retryAt   time.Time // when the first of them comes again
	busy      *Task
	down      []Frame
	read      []Frame // read by the peer, no pong yet; only those with a mark
	left      bool    // Disconnect is over, or will never come
	mute      bool    // Disconnect will never come
	endedAt   time.Time
	endAt     time.Time // the same by the relay's clock
	byPeer    bool      // it has closed
	lateAfter int       // step before which Disconnect does not come
	overtook  bool
	denied    bool
	unclosed  bool      // the front has denied or failed a close
	deniedTo  time.Time // until when the front says that it is gone, and it is not

	// The peer's end.
	attached bool // the peer reads and writes
	vanished bool // the network is gone and the front does not know
	cutAt    time.Time
	sent     int // frames
}

type eventKind uint8

const (
	upFrame eventKind = iota + 1
	upPong
	upEnd // the peer has closed
)

// event is what the front has received and not yet handled.
type event struct {
	id       int
	nth      int // among the frames of its connection
	kind     eventKind
	data     []byte
	text     bool
	about    any // the world's
	marks    []uint64
	at       time.Time // when the front got it, by the relay's clock
	step     int       // at which the front got a pong
	attempts int
	again    bool // it is handled once more although it was handled well
	pastEnd  bool // the Disconnect has overtaken it
}

func (k *Socket) String() string { return string(k.ID) + "(" + k.Name + ")" }

// Open reports whether the front takes messages for it.
func (k *Socket) Open() bool { return k.open && !k.closed }

// Closed reports whether the front will never take messages for it again.
func (k *Socket) Closed() bool { return k.closed }

// Unreported reports whether no Disconnect comes for it: the front has lost that, or Connect failed.
func (k *Socket) Unreported() bool { return k.mute || k.closed && !k.open }

// Attached reports whether the peer is still at its end.
func (k *Socket) Attached() bool { return k.attached }

// Queued is how many frames of the peer wait to be handled.
func (k *Socket) Queued() int { return len(k.up) }

// Waiting are what these were sent with.
func (k *Socket) Waiting() []any {
	all := make([]any, len(k.up))
	for i, ev := range k.up {
		all[i] = ev.about
	}
	return all
}

// Dial has a peer ask for a connection. World.Connected gets the answer.
func (e *Engine) Dial(owner any, name, path string, header http.Header, remote byte) *Socket {
	k := &Socket{
		engine: e, ID: gateway.Conn("c" + strconv.Itoa(len(e.list)+1)),
		Name: name, Owner: owner, Path: path, attached: true, Dialed: e.Step,
	}
	if e.walk != nil { // the same whoever dials first
		k.ID = e.walk.conn
	}
	e.socks[k.ID] = k
	e.list = append(e.list, k)
	e.connect(k, header, remote)
	return k
}

// Send sends a frame of the peer.
func (k *Socket) Send(data []byte, text bool) { k.SendAbout(data, text, nil) }

// SendAbout sends a frame of the peer that the world knows something about; see
// Task.About and Watcher.Over.
func (k *Socket) SendAbout(data []byte, text bool, about any) {
	e := k.engine
	ev := &event{kind: upFrame, data: data, text: text, about: about, at: e.Now()}
	if !k.attached || k.closed {
		e.over(ev)
		return
	}
	k.activeAt = ev.at
	e.frameCount++
	k.sent++
	ev.id, ev.nth = e.frameCount, k.sent
	if e.trace != nil {
		e.tracef("%v sends %s", k, e.describeData(data, text))
	}
	k.dispatch(ev)
}

// over is the end of an event that will not be handled any more.
func (e *Engine) over(ev *event) {
	if ev.about != nil {
		e.watch.Over(ev.about)
	}
}

// shut has the front take nothing more.
func (k *Socket) shut() {
	if !k.closed {
		k.closed = true
		k.engine.watch.Shut(k)
	}
}

// HangUp ends the connection from the peer's side, properly.
func (k *Socket) HangUp() {
	k.engine.tracef("%v: the peer hangs up", k)
	k.detach()
	k.byPeer = !k.closed
	if k.closed {
		return
	}
	if k.engine.Plan.Mode == Functions {
		k.shut() // the front knows at once, whatever still waits in its queue
		k.end()
		return
	}
	k.up = append(k.up, &event{kind: upEnd})
}

// Lose cuts the connection without anyone being told.
func (k *Socket) Lose() {
	e := k.engine
	e.tracef("%v: its network is gone", k)
	k.detach()
	k.vanished, k.cutAt = true, time.Now()
	if n := len(k.up); n > 0 { // of what the peer has sent, some has arrived
		keep := e.Rand.IntN(n + 1)
		if keep == 0 && k.unfinished() {
			keep = 1 // a handler has seen it: it has arrived
		}
		k.keepUp(keep)
	}
}

// detach ends the peer's side.
func (k *Socket) detach() {
	if k.attached {
		k.attached = false
		k.engine.world.Ended(k)
	}
}

// processDied is the end of all connections with the process that held them.
func (k *Socket) processDied() {
	if k.left && k.closed {
		return
	}
	k.shut()
	k.gone, k.left = true, true
	k.keepUp(0)
	k.read, k.down, k.busy = nil, nil, nil
	k.detach()
}

// unfinished reports whether an event waits to be handled again.
func (k *Socket) unfinished() bool { return len(k.up) > 0 && k.up[0].attempts > 0 }

// pending reports whether a front of functions has something to do with the connection
// before hours may pass: end it, report its end, or have the sweeper find it.
func (k *Socket) pending() bool {
	if k.engine.Plan.Mode != Functions || !k.open || k.left {
		return false
	}
	return !k.mute || time.Since(k.endedAt) < 40*time.Minute
}

// longest is how long a connection of API Gateway may last.
const longest = 2 * time.Hour

// Lapses reports whether the front ends the connection within d because it has lasted as
// long as it may.
func (k *Socket) Lapses(d time.Duration) bool {
	return k.engine.Plan.Mode == Functions && k.open && time.Since(k.opened)+d >= longest
}

// idleLimit is when a front notices that a peer is silent.
func (e *Engine) idleLimit() time.Duration {
	if e.Plan.Mode == Functions {
		return 10 * time.Minute
	}
	return 120 * time.Second
}

func (k *Socket) idleLimit() time.Duration {
	if k.engine.Plan.Mode == OneProcess && k.idleAfter > 0 {
		return k.idleAfter
	}
	return k.engine.idleLimit()
}

// noticeable reports whether the network is gone and it is time for the front to
// notice.
func (k *Socket) noticeable() bool {
	return k.vanished && k.open && !k.closed && k.busy == nil && len(k.up) == 0 &&
		time.Since(k.cutAt) >= k.idleLimit()
}

// closeOld ends the connections that have lasted as long as they may.
func (e *Engine) closeOld() {
	for _, k := range e.list {
		if !k.closed && k.Lapses(0) {
			e.tracef("%v has lasted as long as it may", k)
			k.shut()
			k.end()
		}
	}
}

// end has the Disconnect come, or not.
func (k *Socket) end() {
	e := k.engine
	if k.left || k.mute {
		return
	}
	k.endedAt, k.endAt = time.Now(), e.Now()
	if e.Plan.Mode == Functions && !e.calm && e.Chance(e.Plan.Faults.Mute*10) {
		k.mute = true
		e.tracef("%v: its Disconnect will never come", k)
	}
	if e.Chance(300) {
		k.lateAfter = e.Step + e.Rand.IntN(200)
	}
	if !k.mute {
		k.dispatchEnd()
	}
}

// leaving reports whether the Disconnect can come now.
func (k *Socket) leaving() bool {
	return k.open && k.closed && !k.left && !k.mute && k.busy == nil && (len(k.up) == 0 || k.pastEnd()) &&
		(k.engine.calm || k.lateAfter <= k.engine.Step)
}

// closeByRelay is the Close of a handler.
func (k *Socket) closeByRelay(code gateway.CloseCode) {
	k.Code = code
	k.shut()
	// Our own server stops reading; a queueing front hands on what it has.
	if e := k.engine; e.Plan.Mode == OneProcess && e.Chance(700) {
		k.dropUp()
	}
	k.end()
}

// dropUp forgets what was not handled yet.
func (k *Socket) dropUp() {
	keep := 0
	if k.unfinished() {
		keep = 1
	}
	k.keepUp(keep)
}

// keepUp forgets all but the first n events.
func (k *Socket) keepUp(n int) {
	for _, ev := range k.up[n:] {
		k.engine.over(ev)
	}
	k.up = k.up[:n]
}

// peerReads gives the peer the next frame, or the end.
func (k *Socket) peerReads() {
	e := k.engine
	if len(k.down) == 0 {
		e.tracef("%v: the peer sees its end (%d)", k, k.Code)
		k.detach()
		return
	}
	f := k.down[0]
	k.down = k.down[1:]
	if f.Mark != 0 && e.Plan.Mode == OneProcess {
		k.read = append(k.read, f)
	}
	if f.GatewayError {
		e.tracef("%v reads %s", k, f.Data)
	} else {
		e.tracef("%v reads %s", k, e.describeData(f.Data, f.Text))
	}
	e.world.Received(k, f)
}

// arrive has what was posted to a front of functions arrive, as seconds pass: that is what
// the relay relies on when it takes a later word of the peer for a sign of life.
func (e *Engine) arrive() {
	if e.Plan.Mode != Functions {
		return
	}
	for _, k := range e.list {
		for k.open && k.attached && len(k.down) > 0 {
			k.peerReads()
		}
		if k.Open() && k.attached && e.Plan.Pings {
			k.activeAt = e.Now()
		}
	}
}

// code is with which the front reports the end. Which one API Gateway reports of what it was
// told to close is not known.
func (k *Socket) code() gateway.CloseCode {
	switch {
	case k.byPeer, k.Code != 0 && k.Dialed%2 == 0 && !k.engine.small && k.engine.Plan.Mode == Functions:
		return gateway.CloseNormal
	default:
		return gateway.CloseAbnormal
	}
}

// pong is a peer that answers a ping: it has what was sent before.
func (k *Socket) pong() {
	n := 1 + k.engine.Rand.IntN(len(k.read))
	ev := &event{kind: upPong, step: k.engine.Step}
	for _, f := range k.read[:n] {
		ev.marks = append(ev.marks, f.Mark)
	}
	k.read = slices.Clone(k.read[n:])
	if m := k.engine.mutation; m != nil && m.PongForAll {
		for _, f := range k.down {
			if f.Mark != 0 {
				ev.marks = append(ev.marks, f.Mark)
			}
		}
	}
	k.activeAt = k.engine.Now()
	k.up = append(k.up, ev)
	k.engine.tracef("%v answers a ping", k)
}

// Confirm has the front confirm a frame, whatever the peer has done; for mutations.
func (k *Socket) Confirm(mark uint64) {
	k.up = append(k.up, &event{kind: upPong, marks: []uint64{mark}})
}
