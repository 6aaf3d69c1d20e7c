package history

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// app simulates a Skald agent (member 0) or phone. It sends messages ("letters") and requests that the relay
// answers ("questions"). Only one question is open at a time, because answers have no ids.
type app struct {
	*peer
	n      *namespace
	me     int
	window *window // while it wants to pair
	then   func()  // after pairing

	session *session
	todo    []question
	open    *question
	view    set    // who it believes to be online
	told    set    // whose presence has changed while the question was open
	refused moment // when it sent the last Auth that was refused

	// With acknowledgements.
	stream uint64
	held   []*letter // that are not sent yet, or stored and without a final result
}

// session is what happened on one socket.
type session struct {
	*socket
	*acking    // nil without acknowledgements
	me         int
	window     *window
	call, done moment // when Auth was sent, and when it was answered
	verdict    string // "ok", the code of AuthError, or "" without an answer
	alive      moment // when the last question that got an answer was asked
	asked      moment
	online     [members]bool // by the last event about each
}

// question is a request frame that the relay answers. A PresenceRequest also serves as a barrier
// after letters: by its answer, the relay has accepted every letter that it has not refused.
type question struct {
	kind             protowire.Number
	window           *window
	to, count, lives int // lives has a bit for each letter that is live
	then             func()

	on         *session
	call, done moment // done is never without an answer
	list       set
	letters    []*letter
	refusals   []string
	answer     *proto
	sends      int // envelopes that it was in
}

func (n *namespace) newApp(name string, member int) *app {
	a := &app{n: n, me: member}
	a.peer = &peer{h: n.h, who: name, path: "/v1/ws", onOpen: a.opened, onFrame: a.got, onEnd: a.ended, onWire: n.posted}
	if n.h.unordered() {
		a.stream = n.h.rand.Uint64()
		a.onRefused = a.gatewayRefused
	}
	return a
}

func (a *app) opened(s *socket) {
	session := &session{socket: s, me: a.me, window: a.window, done: never}
	a.session = session
	s.expect("AuthOk", func() bool { return session.done != never })
}

func (a *app) ended(*socket) {
	if q := a.open; q != nil && (q.kind == fPairingStart || q.kind == fPairingStop) {
		a.todo = slices.Insert(a.todo, 0, question{kind: q.kind, window: q.window, then: q.then})
	}
	a.open = nil
	a.session = nil
}

func (a *app) send(to, count, lives int) {
	a.want(question{kind: fPresenceRequest, to: to, count: count, lives: lives})
}

func (a *app) want(q question) {
	a.todo = append(a.todo, q)
	a.ask()
}

// ask sends the next queued question, preceded by its letters, if the app is authenticated and none is open.
func (a *app) ask() {
	s := a.session
	if s == nil || s.verdict != "ok" || a.open != nil || len(a.todo) == 0 {
		return
	}
	q := new(a.todo[0])
	q.on = s
	q.call = a.h.now()
	q.done = never
	q.list = a.n.list
	a.todo = a.todo[1:]
	a.open = q
	a.told = 0
	a.n.questions = append(a.n.questions, q)
	if s.acking != nil {
		a.hold(q)
		a.sendEnvelope()
		return
	}
	for i := range q.count {
		s.binary(a.n.write(q, q.lives>>i&1 == 1))
	}
	a.h.note(s.name, "> %v", q)
	s.binary(a.n.command(q))
	if a.h.repeats() {
		// A repeated answer must not be taken for that of the next question. So a frame with
		// another answer, bad_request, follows each question.
		s.binary(field(fAuthorize, field(1, []byte{0})))
	}
	s.expect("answer", func() bool { return q.done != never })
}

func (n *namespace) command(q *question) []byte {
	var body []byte
	switch q.kind {
	case fAuthorize:
		for m := range members {
			if q.list.has(m) {
				body = append(body, field(1, n.key(m))...)
			}
		}
	case fPairingStart:
		body = append(field(1, q.window.token), number(2, uint64(q.window.ttl.Seconds()))...)
	}
	return field(q.kind, body)
}

func (q *question) String() string {
	switch q.kind {
	case fAuthorize:
		return fmt.Sprint("Authorize ", q.list)
	case fPairingStart:
		return fmt.Sprintf("PairingStart %d for %v", q.window.n, q.window.ttl)
	case fPairingStop:
		return "PairingStop"
	}
	return fmt.Sprint(q.letters, " PresenceRequest")
}

func (a *app) got(_ *socket, data []byte, _ bool) {
	if a.session.acking != nil {
		a.gotAcked(data)
	} else {
		a.handle(data)
	}
}

func (a *app) handle(data []byte) {
	h := a.h
	n := a.n
	s := a.session
	q := a.open
	f := parseProto(data)
	if s.verdict == "" && f.kind > fAuthError && f.kind != fError {
		h.fail("protocol", "%v gets frame %d before AuthOk", s, f.kind)
	}
	switch f.kind {
	case fChallenge:
		a.authenticate(f.bytes[1])
	case fAuthOk:
		if s.verdict == "" && s.window == nil && h.unordered() {
			s.acking = new(acking)
			if f.numbers[0] != 1 {
				h.fail("protocol", "%v is not granted acknowledgements", s)
			}
		}
		a.admitted("ok")
	case fAuthError:
		a.admitted(string(f.bytes[1]))
	case fMessage:
		n.arrived(s, f)
	case fClientPaired:
		m := n.member(f.bytes[1])
		h.note(s.name, "< ClientPaired %d", m)
		n.heard[m] = append(n.heard[m], arrival{s, h.now()})
		n.list = n.list | 1<<m
		h.after(n.thinkTime, func() { a.want(question{kind: fAuthorize}) })
		h.after(n.thinkTime+300*time.Millisecond, n.apps[m].connect)
	case fPresenceEvent:
		m := n.member(f.bytes[1])
		online := f.numbers[2] == 1
		h.note(s.name, "< PresenceEvent %d online %v", m, online)
		n.checkRepeatedOnline(s, m, online)
		since := s.call
		if h.House == Cloud {
			since -= functionTime // a function tells what it has read, and corrects it afterwards
		}
		n.sightings = append(n.sightings, sighting{s, m, online, since, h.now()})
		a.told = a.told | 1<<m
		a.view = a.view &^ (1 << m)
		if online {
			a.view |= 1 << m
		}
	case fPeerOffline:
		a.refusal("offline")
	case fError:
		a.refusal(string(f.bytes[1]))
	case fAuthorizeOk, fPairingReady, fPairingStopOk, fPresenceList:
		if q != nil && q.answer == nil && f.kind == q.kind+1 { // an answer's field number follows its request's
			a.answered(q, f)
		} else if !h.repeats() {
			h.fail("protocol", "%v gets answer %d without a question", s, f.kind)
		}
	default:
		h.fail("protocol", "%v gets a frame that the relay must not send: %x", s, data)
	}
}

// authenticate answers the challenge in the role of an agent (field 1), a paired phone (2) or a pairing phone
// (3).
func (a *app) authenticate(nonce []byte) {
	n := a.n
	s := a.session
	if s.call != 0 {
		return
	}
	role := field(1, field(1, n.key(0)))
	if s.window != nil {
		role = field(3, field(1, n.id), field(2, n.key(a.me)), field(3, n.key(a.me)), field(4, s.window.token), field(5, []byte(pushToken(a.me))), number(6, 2))
	} else if a.me != 0 {
		role = field(2, field(1, n.id), field(2, n.key(a.me)), field(3, []byte(pushToken(a.me))), number(4, 2))
	}
	if a.h.unordered() && s.window == nil {
		role = append(role, number(fAcks, 1)...)
	}
	s.call = a.h.now()
	n.sessions = append(n.sessions, s)
	a.h.note(s.name, "> Auth")
	s.binary(field(fAuth, role, field(4, ed25519.Sign(n.keys[a.me], append([]byte("skald-relay-auth-v1\x00"), nonce...)))))
}

func (a *app) admitted(verdict string) {
	s := a.session
	a.h.note(s.name, "< Auth %s", verdict)
	switch {
	case s.verdict != "":
		return
	case verdict != "ok" && verdict != "unauthorized" && verdict != "pairing_closed":
		if verdict == "not_found" || verdict == "invalid_signature" {
			a.h.fail("protocol", "%v is refused with %s", s, verdict)
		}
		s.close()
		return
	}
	s.verdict = verdict
	s.done = a.h.now()
	switch {
	case s.window != nil:
		a.window = nil
		a.sleep()
		if a.then != nil {
			a.then()
		}
	case verdict != "ok":
		a.refused = s.call
		s.close()
	default:
		a.failures = 0
		a.dropAfterPairing()
		a.todo = slices.Insert(a.todo, 0, question{kind: fPresenceRequest})
		if a.me == 0 {
			a.todo = slices.Insert(a.todo, 0, question{kind: fAuthorize})
		}
		a.ask()
	}
}

// refusal records an Error or PeerOffline. bad_request may be the end marker that ask has provoked.
func (a *app) refusal(code string) {
	q := a.open
	if code == "bad_request" && a.h.repeats() && !a.h.unordered() {
		if q != nil && q.answer != nil {
			a.finish(q)
		}
		return
	}
	a.h.note(a.sock.name, "< refused: %s", code)
	if code == "rate_limited" && q != nil && q.kind == fAuthorize {
		a.h.fail("refused", "%v is refused by a rate", q)
	}
	if q != nil && q.count > 0 {
		q.refusals = append(q.refusals, code)
	} else if code != "offline" {
		a.sock.close()
	}
}

func (a *app) answered(q *question, f proto) {
	var online set
	for _, key := range f.list {
		online |= 1 << a.n.member(key)
	}
	a.h.note(q.on.name, "< answer %d %v", f.numbers[1], online)
	q.on.alive = q.call
	if a.h.has(FalseGone) { // a connection that was taken for lost gets one more answer
		q.on.alive = q.on.asked
		q.on.asked = q.call
	}
	q.answer = &f
	if f.kind == fPresenceList {
		a.view = a.view&a.told | online&^a.told // an event may be newer than the list behind it
		for m := range members {
			a.n.sightings = append(a.n.sightings, sighting{q.on, m, online.has(m), q.call, a.h.now()})
		}
	}
	if !a.h.repeats() || q.on.acking != nil {
		a.finish(q)
	}
}

func (a *app) finish(q *question) {
	q.done = a.h.now()
	a.open = nil
	if q.then != nil {
		q.then()
	}
	a.ask()
}
