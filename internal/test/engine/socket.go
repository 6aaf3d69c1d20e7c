package engine

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"blindpost/shared/gateway"
)

// Socket simulates both ends of one WebSocket connection: that of the gateway (the "front") and that of the
// peer. A "mark" is a number by which the front confirms to the relay that a frame was read.
type Socket struct {
	ID   gateway.Conn
	Path string
	// Name is what a trace calls its peer.
	Name string
	// Owner is for the world's own use.
	Owner any
	// Serial exempts it from Plan.Dispatch.
	Serial bool
	// Code is the code with which the relay closed the connection, or 0.
	Code gateway.CloseCode
	// Dialed is the step at which it was dialed, OpenedAt the time at which it was open, by
	// the relay's clock.
	Dialed    int
	OpenedAt  time.Time
	activeAt  time.Time // by the relay's clock
	opened    time.Time
	idleAfter time.Duration // the idle timeout that the handler asked for; 0 for the front's default

	engine *Engine

	// The front.
	open           bool // Connect has returned
	closed         bool // no more can be posted
	gone           bool // Gone answers true
	inbound        []*event
	retryAt        time.Time // when the first inbound event is retried
	busy           *Task
	outbound       []Frame
	read           []Frame // read by the peer, no pong yet; only those with a mark
	disconnected   bool    // Disconnect is over, or will never come
	disconnectLost bool    // Disconnect will never come
	endedAt        time.Time
	endAt          time.Time // the same by the relay's clock
	byPeer         bool      // the peer closed it
	lateAfter      int       // step before which Disconnect does not come
	overtook       bool
	denied         bool
	unclosed       bool      // the front has denied or failed a close
	deniedTo       time.Time // until then the front wrongly reports it as gone

	// The peer's end.
	attached bool // the peer reads and writes
	vanished bool // the network is gone and the front does not know
	cutAt    time.Time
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
	kind     eventKind
	data     []byte
	text     bool
	about    any // see SendAbout
	marks    []uint64
	at       time.Time // when the front got it, by the relay's clock
	step     int       // at which the front got a pong
	attempts int
	again    bool // it is redelivered although its handler succeeded
	pastEnd  bool // the Disconnect has overtaken it
}

func (k *Socket) String() string { return string(k.ID) + "(" + k.Name + ")" }

// Open reports whether the front accepts posts to the connection.
func (k *Socket) Open() bool { return k.open && !k.closed }

// Closed reports whether the front will never accept posts to the connection again.
func (k *Socket) Closed() bool { return k.closed }

// Unreported reports whether no Disconnect will come, because the front lost it or Connect failed.
func (k *Socket) Unreported() bool { return k.disconnectLost || (k.closed && !k.open) }

// Attached reports whether the peer still reads and writes.
func (k *Socket) Attached() bool { return k.attached }

// Queued returns how many frames of the peer wait to be handled.
func (k *Socket) Queued() int { return len(k.inbound) }

// Waiting returns the about values of the queued frames; see SendAbout.
func (k *Socket) Waiting() []any {
	all := make([]any, len(k.inbound))
	for i, ev := range k.inbound {
		all[i] = ev.about
	}
	return all
}

// Dial starts a peer's connection attempt. World.Connected gets the answer.
func (e *Engine) Dial(owner any, name, path string, header http.Header, remote byte) *Socket {
	k := &Socket{
		engine: e, ID: gateway.Conn("c" + strconv.Itoa(len(e.list)+1)),
		Name: name, Owner: owner, Path: path, attached: true, Dialed: e.Step,
	}
	e.socks[k.ID] = k
	e.list = append(e.list, k)
	e.connect(k, header, remote)
	return k
}

// Send sends a frame of the peer.
func (k *Socket) Send(data []byte, text bool) { k.SendAbout(data, text, nil) }

// SendAbout is like Send, but attaches a value that the world gets back in Task.About and Watcher.Over.
func (k *Socket) SendAbout(data []byte, text bool, about any) {
	e := k.engine
	ev := &event{kind: upFrame, data: data, text: text, about: about, at: e.Now()}
	if !k.attached || k.closed {
		e.over(ev)
		return
	}
	k.activeAt = ev.at
	e.frameCount++
	ev.id = e.frameCount
	if e.trace != nil {
		e.tracef("%v sends %s", k, e.describeData(data, text))
	}
	k.dispatch(ev)
}

// over tells the world that an event will not be handled again.
func (e *Engine) over(ev *event) {
	if ev.about != nil {
		e.watch.Over(ev.about)
	}
}

// shut makes the front refuse further posts.
func (k *Socket) shut() {
	if !k.closed {
		k.closed = true
		k.engine.watch.Shut(k)
	}
}

// HangUp closes the connection cleanly from the peer's side.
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
	k.inbound = append(k.inbound, &event{kind: upEnd})
}

// Lose cuts the network without the front noticing.
func (k *Socket) Lose() {
	e := k.engine
	e.tracef("%v: its network is gone", k)
	k.detach()
	k.vanished = true
	k.cutAt = time.Now()
	if n := len(k.inbound); n > 0 { // only some of the peer's frames have arrived
		keep := e.Rand.IntN(n + 1)
		if keep == 0 && k.awaitsRetry() {
			keep = 1 // a handler has seen it: it has arrived
		}
		k.keepInbound(keep)
	}
}

// detach ends the peer's side.
func (k *Socket) detach() {
	if k.attached {
		k.attached = false
		k.engine.world.Ended(k)
	}
}

// processDied ends the connection because the single process has crashed.
func (k *Socket) processDied() {
	if k.disconnected && k.closed {
		return
	}
	k.shut()
	k.gone = true
	k.disconnected = true
	k.keepInbound(0)
	k.read = nil
	k.outbound = nil
	k.busy = nil
	k.detach()
}

// awaitsRetry reports whether an event waits to be handled again.
func (k *Socket) awaitsRetry() bool { return len(k.inbound) > 0 && k.inbound[0].attempts > 0 }

// blocksLongWait reports whether the simulation must not skip hours yet, because the Lambda functions have still to
// learn of this connection's end. If its Disconnect was lost, the sweeper gets 40 minutes to find it.
func (k *Socket) blocksLongWait() bool {
	if k.engine.Plan.Mode != Functions || !k.open || k.disconnected {
		return false
	}
	return !k.disconnectLost || time.Since(k.endedAt) < 40*time.Minute
}

// maxConnectionAge is how long a connection of API Gateway may last.
const maxConnectionAge = 2 * time.Hour

// Lapses reports whether the front ends the connection within d because it reaches its maximum age.
func (k *Socket) Lapses(d time.Duration) bool {
	return k.engine.Plan.Mode == Functions && k.open && time.Since(k.opened)+d >= maxConnectionAge
}

// idleLimit returns how long the front takes to notice a silent peer.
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

// idleTimedOut reports whether the network is gone and it is time for the front to
// notice.
func (k *Socket) idleTimedOut() bool {
	return k.vanished && k.open && !k.closed && k.busy == nil && len(k.inbound) == 0 &&
		time.Since(k.cutAt) >= k.idleLimit()
}

// closeAtMaxAge ends the connections that have reached their maximum age.
func (e *Engine) closeAtMaxAge() {
	for _, k := range e.list {
		if !k.closed && k.Lapses(0) {
			e.tracef("%v has lasted as long as it may", k)
			k.shut()
			k.end()
		}
	}
}

// end schedules the Disconnect, which may be late or lost.
func (k *Socket) end() {
	e := k.engine
	if k.disconnected || k.disconnectLost {
		return
	}
	k.endedAt = time.Now()
	k.endAt = e.Now()
	if e.Plan.Mode == Functions && !e.calm && e.Chance(e.Plan.Faults.Mute*10) {
		k.disconnectLost = true
		e.tracef("%v: its Disconnect will never come", k)
	}
	if e.Chance(300) {
		k.lateAfter = e.Step + e.Rand.IntN(200)
	}
	if !k.disconnectLost {
		k.dispatchEnd()
	}
}

// canDisconnect reports whether the Disconnect can come now.
func (k *Socket) canDisconnect() bool {
	return k.open && k.closed && !k.disconnected && !k.disconnectLost && k.busy == nil && (len(k.inbound) == 0 || k.pastEnd()) &&
		(k.engine.calm || k.lateAfter <= k.engine.Step)
}

// closeByRelay carries out a handler's call of Close.
func (k *Socket) closeByRelay(code gateway.CloseCode) {
	k.Code = code
	k.shut()
	// Our own server stops reading; a queueing front hands on what it has.
	if e := k.engine; e.Plan.Mode == OneProcess && e.Chance(700) {
		k.dropInbound()
	}
	k.end()
}

// dropInbound discards the events that no handler has seen.
func (k *Socket) dropInbound() {
	keep := 0
	if k.awaitsRetry() {
		keep = 1
	}
	k.keepInbound(keep)
}

// keepInbound forgets all but the first n events.
func (k *Socket) keepInbound(n int) {
	for _, ev := range k.inbound[n:] {
		k.engine.over(ev)
	}
	k.inbound = k.inbound[:n]
}

// peerReads gives the peer the next frame, or the end.
func (k *Socket) peerReads() {
	e := k.engine
	if len(k.outbound) == 0 {
		e.tracef("%v: the peer sees its end (%d)", k, k.Code)
		k.detach()
		return
	}
	f := k.outbound[0]
	k.outbound = k.outbound[1:]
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

// deliverPosted makes the peers of the functions read all posted frames before time passes. The
// relay relies on this when it takes a later frame from the peer as proof of delivery.
func (e *Engine) deliverPosted() {
	if e.Plan.Mode != Functions {
		return
	}
	for _, k := range e.list {
		for k.open && k.attached && len(k.outbound) > 0 {
			k.peerReads()
		}
		if k.Open() && k.attached && e.Plan.Pings {
			k.activeAt = e.Now()
		}
	}
}

// code returns the close code of the Disconnect. It is not known which code API Gateway reports
// after the relay has closed a connection, so both are simulated.
func (k *Socket) code() gateway.CloseCode {
	switch {
	case k.byPeer, k.Code != 0 && k.Dialed%2 == 0 && k.engine.Plan.Mode == Functions:
		return gateway.CloseNormal
	default:
		return gateway.CloseAbnormal
	}
}

// pong makes the peer answer a ping, which confirms the frames that were sent before that ping.
func (k *Socket) pong() {
	n := 1 + k.engine.Rand.IntN(len(k.read))
	ev := &event{kind: upPong, step: k.engine.Step}
	for _, f := range k.read[:n] {
		ev.marks = append(ev.marks, f.Mark)
	}
	k.read = slices.Clone(k.read[n:])
	if m := k.engine.mutation; m != nil && m.PongForAll {
		for _, f := range k.outbound {
			if f.Mark != 0 {
				ev.marks = append(ev.marks, f.Mark)
			}
		}
	}
	k.activeAt = k.engine.Now()
	k.inbound = append(k.inbound, ev)
	k.engine.tracef("%v answers a ping", k)
}

// Confirm has the front confirm a frame, whatever the peer has done; for mutations.
func (k *Socket) Confirm(mark uint64) {
	k.inbound = append(k.inbound, &event{kind: upPong, marks: []uint64{mark}})
}
