package history

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// This file simulates the peers of Agentknock. A client sends a request, the device (a phone) sends a
// response, and the client ends the exchange with a completion. Arrays of three are indexed by these kinds.

// The kinds of messages.
const (
	request = iota
	response
	completion
)

var kinds = []string{"request", "response", "completion"}

// exchange is one request with all that follows. As with the real client, it has a connection
// of its own.
type exchange struct {
	*peer
	k         *knockWorkload
	client    *client
	id        string
	thinkTime time.Duration // how long the device's user takes to answer
	pushes    int           // how many are due once the request is accepted
	unwanted  bool          // the device turns pairing off before it has seen this one

	earlierPushes int // to the device, before the exchange began

	completing, finished bool
	decided              bool    // the device has a response
	acked                [3]bool // the origin need not send it again
	handled              [3]bool // by the device

	payloads   [3][]string // each repeat has another, to show that the first one wins
	winner     [3]string
	socketLogs map[*socket]*socketLog
	offered    moves
	ops        []op[progress]
}

// socketLog records an exchange's frames on one socket.
type socketLog struct {
	sent     [3]moment
	resumed  moment
	acked    [3]moment
	answered bool
}

// acksBeforeResume returns the acks that the relay certainly received before the first resume.
func (l *socketLog) acksBeforeResume(s *socket) (acks moves) {
	before := l.resumed
	if s.h.unordered() {
		before -= DispatchJitter + time.Millisecond
		if s.faultAt != 0 { // a stall brings frames together
			return 0
		}
	}
	for kind, at := range l.acked {
		if at != 0 && at < before {
			acks |= accept << kind
		}
	}
	return acks
}

func (e *exchange) socketLog(s *socket) *socketLog {
	if e.socketLogs[s] == nil {
		e.socketLogs[s] = &socketLog{}
	}
	return e.socketLogs[s]
}

func (k *knockWorkload) begin(c *client, id, path string) *exchange {
	e := &exchange{k: k, client: c, id: id, socketLogs: map[*socket]*socketLog{}}
	e.peer = &peer{h: k.h, who: fmt.Sprint("ask", len(k.exchanges)), path: path, token: c.token, onOpen: e.opened, onFrame: e.got, onEnd: e.ended}
	e.earlierPushes = len(k.h.pushesTo(installationID))
	k.exchanges = append(k.exchanges, e)
	k.byID[id] = e
	e.connect()
	return e
}

func (e *exchange) publish(s *socket, kind int) {
	if e.socketLog(s).sent[kind] != 0 {
		return
	}
	payload := fmt.Sprintf(`"<%x>"`, e.h.bytes(6))
	e.payloads[kind] = append(e.payloads[kind], payload)
	e.socketLog(s).sent[kind] = e.h.now()
	e.offer(publish << kind)
	s.json(knockFrame{Type: "message", Kind: kinds[kind], Client: e.client.id, ID: e.id, Payload: []byte(payload)})
	s.expect("ack", func() bool { return e.acked[kind] })
}

func (e *exchange) ack(s *socket, kind int) {
	e.offer(accept << kind)
	if l := e.socketLog(s); l.acked[kind] == 0 {
		l.acked[kind] = e.h.now()
	}
	s.json(knockFrame{Type: "ack", Kind: kinds[kind], Client: e.client.id, ID: e.id})
}

func (e *exchange) resume(s *socket) {
	l := e.socketLog(s)
	if l.resumed == 0 {
		l.resumed = e.h.now()
	}
	s.json(knockFrame{Type: "resume", Client: e.client.id, ID: e.id})
	s.expect("state", func() bool { return l.answered })
}

func (e *exchange) opened(s *socket) {
	e.admitted(s)
	switch {
	case !e.acked[request]:
		e.publish(s, request)
	case e.completing:
		e.publish(s, completion)
	default:
		e.resume(s)
	}
}

func (e *exchange) ended(s *socket) {
	if s.status/100 != 4 || s.status == http.StatusTooManyRequests {
		return
	}
	e.admitted(s)
	// The user of a suspended client tries again later.
	if s.status != http.StatusForbidden || e.unwanted || e.client.wanted == "revoked" {
		e.giveUp(fmt.Sprint("status ", s.status), s.status == http.StatusBadRequest)
	}
}

// giveUp ends an exchange that the relay has refused. That is a violation unless the client was revoked,
// pairing was turned off, or byClock says that a clock fault of the plan can explain it.
func (e *exchange) giveUp(why string, byClock bool) {
	if e.client.wanted != "revoked" && !e.unwanted && !(byClock && e.h.has(Clock)) {
		e.h.fail("refused", "%s (%s) ends with %s", e.who, e.id, why)
	}
	e.finished = true
	e.sleep()
}

func (e *exchange) complete() {
	e.completing = true
	if e.acked[request] && e.sock != nil && e.sock.opened != 0 {
		e.publish(e.sock, completion)
	}
}

func (e *exchange) got(s *socket, data []byte, _ bool) {
	var f knockFrame
	s.parse(data, &f)
	if f.ID != e.id && f.Type != "error" {
		e.h.fail("bytes", "%v gets a frame of another exchange", s)
		return
	}
	e.observe(s, f)
	if f.Type == "ack" && f.Kind == kinds[request] {
		e.k.requestAcked(e)
	}
	switch {
	case f.Error == "CAPACITY_EXCEEDED":
		e.failures = min(e.failures, 3)
		s.close()
	case f.Type == "error" && (f.Retryable || f.Error == "CLIENT_INACTIVE"):
		s.close()
	case f.Type == "error" || f.Type == "inactive" || f.Exchange == "expired":
		e.giveUp(string(data), f.Error == "INVALID_REQUEST_ID")
	case f.Type == "message":
		e.acked[request] = true
		e.ack(s, response)
		e.complete()
	case e.acked[completion]:
		e.h.Counts["exchanges completed"]++
		e.finished = true
		e.sleep()
	case e.completing:
		e.complete()
	}
}

// inboxSize is how many events the app keeps. It cancels its socket when one more arrives.
const inboxSize = 64

// The relay pauses while windowSize control frames, which are all frames but messages, are younger than windowPause. See
// "Flow control" in docs/spec/protocols.md.
const (
	windowSize  = 32
	windowPause = 10 * time.Second
)

// device is the app on the phone.
type device struct {
	*peer
	k        *knockWorkload
	events   simplexLink
	caughtUp bool
	setting  *stateChange // without an answer yet

	controlFrames []moment // when each has arrived on this connection
}

// stateChange records one set_client_state request.
type stateChange struct {
	client     *client
	state      string
	call, done moment
}

func (k *knockWorkload) newDevice(name, token string) *device {
	d := &device{k: k, events: simplexLink{h: k.h}}
	d.peer = &peer{h: k.h, who: name, path: "/v1/device/" + k.id, token: token, onOpen: d.opened, onFrame: d.got, onEnd: d.ended}
	return d
}

func (d *device) opened(s *socket) {
	d.h.after(answerWithin, func() { d.checkCaughtUp(s) })
	d.sendPending()
}

// checkCaughtUp gives up the connection if caught_up is overdue. The device responds to a large backlog as it arrives,
// the acks and receipts of those responses fill its window, and the rest of the backlog waits behind them. The delay is
// excused only for as long as full windows keep coming.
func (d *device) checkCaughtUp(s *socket) {
	switch {
	case s.ended != 0 || d.caughtUp:
	case d.hadFullWindow():
		d.h.excuse(flowControl)
		d.h.after(windowPause, func() { d.checkCaughtUp(s) })
	default:
		s.timeOut("caught_up")
	}
}

// hadFullWindow reports whether a window of control frames has arrived lately. It looks back for two pauses, because the
// frames that follow a pause take some time to arrive.
func (d *device) hadFullWindow() bool {
	first := len(d.controlFrames) - windowSize
	return first >= 0 && d.h.now()-d.controlFrames[first] <= 2*windowPause
}

func (d *device) ended(s *socket) {
	d.caughtUp = false
	d.controlFrames = nil
	d.setting = nil
	if s.status/100 == 4 && s.status != http.StatusTooManyRequests {
		d.h.fail("refused", "%v is refused with status %d", s, s.status)
	}
}

func (d *device) want(c *client, state string) {
	if c.wanted != "revoked" {
		c.wanted = state
		d.sendPending()
	}
}

// queryState asks the relay for the state of an exchange whose request the device has handled.
func (d *device) queryState(e *exchange) {
	if d.sock.healthy() && e.handled[request] {
		e.resume(d.sock)
	}
}

// sendPending sends all that the relay has not answered yet. Only the first phone manages clients.
func (d *device) sendPending() {
	s := d.sock
	if s == nil || s.opened == 0 {
		return
	}
	for _, c := range d.k.clients {
		if c.wanted != c.told && d.setting == nil && d == d.k.device {
			set := &stateChange{c, c.wanted, d.h.now(), never}
			d.setting = set
			c.told = ""
			c.sets = append(c.sets, set)
			s.json(knockFrame{Type: "set_client_state", Client: c.id, State: c.wanted})
			s.expect("client_state", func() bool { return set.done != never })
		}
	}
	open := 0
	for _, e := range d.k.exchanges {
		if e.decided && !e.acked[response] && open < 8 {
			open++
			e.publish(s, response)
		}
	}
}

func (d *device) got(s *socket, data []byte, _ bool) {
	var f knockFrame
	s.parse(data, &f)
	if f.Type != "message" {
		d.controlFrames = append(d.controlFrames, d.h.now())
	}
	e := d.k.byID[f.ID]
	if e != nil {
		e.observe(s, f)
	} else if f.ID != "" || f.Type == "message" {
		d.h.fail("bytes", "%v gets a frame of an exchange that nobody has begun", s)
		return
	}
	if len(d.events.waiting) == inboxSize {
		if d.h.calm() && d.h.House != Process && s.faultAt == 0 {
			d.h.fail("pace", "%v is sent more than its inbox holds", s)
		}
		s.cancel("has a full inbox")
		return
	}
	// The app handles its events in order, and takes 10 ms for each.
	d.events.latency = time.Duration(1+len(d.events.waiting)) * 10 * time.Millisecond
	d.events.transmit(func() {
		if s.ended == 0 {
			d.handle(s, e, f)
			d.sendPending()
		}
	})
}

func (d *device) handle(s *socket, e *exchange, f knockFrame) {
	switch f.Type {
	case "caught_up":
		d.caughtUp = true
		d.failures = 0
	case "client_state":
		if set := d.setting; set != nil && set.client.id == f.Client && set.state == f.State {
			set.done = d.h.now()
			set.client.told = f.State
			set.client.enrolled = true
			d.setting = nil
		}
	case "error":
		if !f.Retryable {
			d.h.fail("refused", "%v gets the error %s", s, f.Error)
		}
		s.close()
	case "message":
		kind := max(0, slices.Index(kinds, f.Kind))
		if e.unwanted {
			d.h.fail("refused", "%v gets a pairing after it has turned pairing off", s)
		}
		if kind == completion && !e.handled[request] {
			d.h.fail("order", "%v gets the completion of %s before its request", s, e.id)
		}
		e.ack(s, kind)
		if kind == request && !e.handled[request] {
			if e.id == e.client.id {
				d.k.device.want(e.client, "active")
			}
			d.h.after(e.thinkTime, func() {
				e.decided = true
				d.k.device.sendPending()
				d.k.twin.sendPending()
			})
		}
		e.handled[kind] = true
	}
}
