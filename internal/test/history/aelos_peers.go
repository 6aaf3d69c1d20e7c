package history

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"slices"
	"time"
)

// This file simulates the peers of Aelos: a boat, which publishes snapshots, and its viewers, which send
// commands. A viewer opens a session with the frame hs1, and the boat answers with hs2. The relay identifies
// each viewer's connection to the boat by a tag.

// control is a text frame of Aelos.
type control struct {
	T      string   `json:"t"`
	Proto  int      `json:"proto,omitempty"`
	Role   string   `json:"role,omitempty"`
	Token  string   `json:"token,omitempty"`
	Code   string   `json:"code,omitempty"`
	Count  int      `json:"count,omitempty"`
	Attach []string `json:"attach,omitempty"`
	Detach []string `json:"detach,omitempty"`
	Online bool     `json:"online,omitempty"`
	VS     string   `json:"vs,omitempty"`
	E      string   `json:"e,omitempty"`
	S      string   `json:"s,omitempty"`
}

// The types of payload frames.
const (
	snapshot byte = iota + 1
	command
	result
	identify
)

// visit is what happened on one socket of a viewer.
type visit struct {
	*socket
	call, done moment // when hello was sent, and when it was answered
	verdict    string // "welcome", the code of an error, or ""
	tag        string
	alive      moment // when the last frame was sent that got through, in either direction

	wantsResult, wantsOffline bool // see sendToAbsentBoat
}

// handshake is one hs1/hs2 exchange. It represents the keys of a session.
type handshake struct {
	visit  *visit
	boat   *socket
	sent   moment
	done   bool
	newest map[*socket]int // the newest payload of each sender
	// crossed says that the answer to an older handshake came after this one had begun.
	crossed bool
}

// payloadFrame records one binary Aelos frame from sending to arrival.
type payloadFrame struct {
	n         int
	handshake *handshake
	from      *socket
	sent      moment
	given     moment // when the front received it
	expected  []byte // the bytes that the receiver must get
	forbidden bool
	arrivals  int
}

// send sends a numbered payload and records what must arrive. Only the boat's side of the relay carries the
// tag: the relay removes it on the way to a viewer, and inserts it on the way to the boat.
func (a *aelosWorkload) send(s *socket, kind byte, k *handshake) *payloadFrame {
	p := &payloadFrame{n: len(a.payloads), handshake: k, from: s, sent: a.h.now()}
	a.payloads = append(a.payloads, p)
	tag, _ := hex.DecodeString(k.visit.tag)
	rest := append(binary.BigEndian.AppendUint64(nil, uint64(p.n)), a.h.bytes(ciphertextSize)...)
	frame := slices.Concat([]byte{kind}, tag, rest)
	p.expected = slices.Concat([]byte{kind}, rest)
	if s == k.visit.socket {
		frame, p.expected = p.expected, frame
	}
	a.h.note(s.name, "> payload %d of type %d, %v", p.n, kind, k.visit)
	s.binary(frame)
	s.up.onLastArrival(func() { p.given = a.h.now() })
	return p
}

// ciphertextSize is the length of a ciphertext.
const ciphertextSize = 24

// arrived checks a received payload's bytes, permission, uniqueness and order. It returns nil if a real
// receiver would drop the payload.
func (a *aelosWorkload) arrived(s *socket, data []byte) *payloadFrame {
	i := slices.IndexFunc(a.payloads, func(p *payloadFrame) bool { return bytes.Equal(p.expected, data) })
	if i < 0 || ((data[0] == snapshot || data[0] == result) && a.payloads[i].handshake.visit.socket != s) {
		a.h.fail("bytes", "%v gets a payload that nobody has sent to it", s)
		return nil
	}
	p := a.payloads[i]
	a.h.note(s.name, "< payload %d", i)
	a.h.Counts["payloads arrived"]++
	switch p.arrivals++; {
	case p.forbidden:
		a.h.fail("refused", "%v gets a command of a viewer that is no controller", s)
	case p.arrivals > 1 && !a.h.repeats():
		a.h.fail("duplicate", "%v gets payload %d again", s, i)
	case p.arrivals > 1 || (p.from == p.handshake.visit.socket && s != p.handshake.boat): // the receiver cannot open it
		return nil
	case i < p.handshake.newest[p.from]:
		newer := a.payloads[p.handshake.newest[p.from]]
		a.h.failUnless(a.h.unordered() && newer.given-p.given < DispatchJitter+time.Millisecond, swapped,
			"order", "%v gets payload %d after %d", s, i, newer.n)
		return nil // the receiver drops it for its counter
	}
	p.handshake.newest[p.from] = i
	p.handshake.visit.alive = max(p.handshake.visit.alive, p.sent)
	return p
}

// boat simulates an Aelos boat. It forgets its sessions whenever it reconnects.
type boat struct {
	*peer
	a        *aelosWorkload
	welcome  bool
	watchers int
	roster   map[string]bool
	sessions map[string]*handshake
}

func (a *aelosWorkload) newBoat(name, ticket string) *boat {
	b := &boat{a: a}
	b.peer = &peer{h: a.h, who: name, path: "/v1/aelos", onFrame: b.got}
	b.onOpen = func(s *socket) {
		b.roster = map[string]bool{}
		b.sessions = map[string]*handshake{}
		s.json(control{T: "hello", Proto: 2, Role: "boat", Token: ticket})
		s.expect("welcome", func() bool { return b.welcome })
	}
	b.onEnd = func(*socket) {
		b.welcome = false
		b.watchers = 0
		b.sessions = nil
	}
	return b
}

func (b *boat) publish() {
	for _, tag := range slices.Sorted(maps.Keys(b.sessions)) {
		b.a.send(b.sock, snapshot, b.sessions[tag])
	}
}

func (b *boat) got(s *socket, data []byte, text bool) {
	if !text {
		if p := b.a.arrived(s, data); p != nil && data[0] == command {
			b.a.send(s, result, p.handshake)
		}
		return
	}
	var f control
	s.parse(data, &f)
	if !b.welcome && f.T != "welcome" && f.T != "error" {
		b.h.fail("protocol", "%v gets %s before welcome", s, f.T)
	}
	switch f.T {
	case "welcome":
		b.welcome = true
		b.failures = 0
	case "ping":
		s.json(control{T: "pong"})
	case "viewers":
		for _, tag := range f.Attach {
			b.roster[tag] = true
		}
		for _, tag := range f.Detach {
			delete(b.roster, tag)
			delete(b.sessions, tag)
		}
		b.watchers = f.Count
		if f.Count > Seats || f.Count != len(b.roster) {
			b.h.failUnless(b.h.leaseBroken(s) && f.Count <= Seats, lateWord,
				"roster", "%v is told a count of %d, and the deltas make %d", s, f.Count, len(b.roster))
		}
	case "hs1":
		k := b.a.handshakes[f.E]
		if k == nil || slices.ContainsFunc(b.a.visits, func(v *visit) bool { return v.tag != "" && (v.tag == f.VS) != (v == k.visit) }) {
			b.h.fail("bytes", "%v gets a handshake that the viewer with tag %s has not sent", s, f.VS)
			return
		}
		k.boat = s
		k.visit.tag = f.VS
		k.visit.alive = max(k.visit.alive, k.sent)
		b.sessions[f.VS] = k
		s.json(control{T: "hs2", VS: f.VS, E: f.E, S: f.E})
	}
}

// viewer shakes hands when it hears that the boat is online, and again if the boat does not answer.
type viewer struct {
	*peer
	a          *aelosWorkload
	controller bool
	visit      *visit
	online     bool
	handshake  *handshake
	fresh      moment // when the boat sent the last payload that it could open
}

func (a *aelosWorkload) newViewer(name string, controller bool, ticket string) *viewer {
	v := &viewer{a: a, controller: controller}
	v.peer = &peer{h: a.h, who: name, path: "/v1/aelos", onFrame: v.got}
	v.onOpen = func(s *socket) {
		v.visit = &visit{socket: s, call: a.h.now()}
		a.visits = append(a.visits, v.visit)
		s.json(control{T: "hello", Proto: 2, Role: "viewer", Token: ticket})
		s.expect("welcome", func() bool { return v.visit.verdict != "" })
	}
	v.onEnd = func(*socket) {
		v.visit = nil
		v.online = false
		v.handshake = nil
	}
	return v
}

func (v *viewer) hs1() *handshake {
	k := &handshake{visit: v.visit, sent: v.h.now(), newest: map[*socket]int{}}
	e := base64.StdEncoding.EncodeToString(v.h.bytes(72))
	v.handshake = k
	v.a.handshakes[e] = k
	v.sock.json(control{T: "hs1", VS: "00000000", E: e})
	return k
}

// startHandshake starts a handshake, and starts another every 10 s until the boat answers.
func (v *viewer) startHandshake() {
	if !v.online {
		return
	}
	k := v.hs1()
	v.h.after(10*time.Second, func() {
		if v.handshake == k && !k.done {
			v.startHandshake()
		}
	})
}

// answered takes the answer to a handshake. The boat keeps the session of the hs1 that it got last. API
// Gateway may reorder both hs1 and hs2, so after two handshakes have overlapped only a third one is certain.
func (v *viewer) answered(k *handshake) {
	repeated := k.done
	k.done = true
	if repeated || v.handshake == nil {
		return
	}
	if k == v.handshake {
		v.a.send(v.sock, identify, k)
	} else {
		v.handshake.crossed = true
	}
	if v.handshake.done && v.handshake.crossed && v.h.unordered() {
		v.startHandshake()
	}
}

func (v *viewer) command() {
	if v.handshake != nil && v.handshake.done {
		v.a.send(v.sock, command, v.handshake).forbidden = !v.controller
	}
}

// sendToAbsentBoat sends a handshake and a command to a boat that is away. The relay must answer both.
func (v *viewer) sendToAbsentBoat() {
	if !v.sock.healthy() || v.visit.verdict != "welcome" || v.online || !v.h.calm() || v.h.House == Process {
		return
	}
	v.visit.wantsOffline = true
	v.visit.wantsResult = true
	v.a.send(v.sock, command, v.hs1())
}

func (v *viewer) got(s *socket, data []byte, text bool) {
	if !text {
		if p := v.a.arrived(s, data); p != nil && p.handshake == v.handshake {
			v.fresh = p.sent
		}
		return
	}
	var f control
	s.parse(data, &f)
	switch first := v.visit.verdict == ""; {
	case first && f.T == "welcome":
		v.visit.verdict = f.T
		v.visit.done = v.h.now()
		v.failures = 0
	case first && f.T == "error":
		if f.Code == "limit" {
			v.visit.verdict = f.Code
			v.visit.done = v.h.now()
		}
		s.close()
	case first:
		v.h.fail("protocol", "%v gets %s before welcome", s, f.T)
	case f.Code == "proto":
		v.h.fail("refused", "%v is told that it breaks the protocol", s)
	case f.Code == "boat-offline":
		v.visit.wantsOffline = false
	case f.T == "result":
		v.visit.wantsResult = false
	case f.T == "ping":
		s.json(control{T: "pong"})
	case f.T == "boat-status" && f.Online != v.online:
		v.online = f.Online
		v.handshake = nil
		v.startHandshake()
	case f.T == "hs2":
		if k := v.a.handshakes[f.E]; k != nil && k.visit == v.visit && f.S == f.E {
			v.answered(k)
		} else {
			v.h.fail("bytes", "%v gets the answer to a handshake that it has not sent", s)
		}
	}
}
