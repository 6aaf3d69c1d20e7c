package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	wire "blindpost/shared/client/aelos"
)

// boat is a simulated boat with its viewers.
type boat struct {
	*peer
	world   *world
	org, id string
	viewers []*peer
}

// peer is a boat or a viewer.
type peer struct {
	world  *world
	name   string
	boat   *boat
	user   string // of a viewer
	viewer bool
	ctl    bool
	proto  int
	conns  []*connection
	dials  int // the number of connections that it has opened
}

func (p *peer) String() string { return p.name }

// connection is what the model knows about one connection of a peer. A step is the engine's logical
// time, and a tag is the id that the relay assigns to a viewer's connection.
type connection struct {
	world     *world
	peer      *peer
	sock      *engine.Socket
	n         int // its number
	seq       int // the sequence number of its last frame
	sentHello bool
	// handled lists the sequence numbers of its frames, in the order in which handlers received them.
	handled []int
	// misbehaved says that it has sent what it must not.
	misbehaved      bool
	refused         bool // the front has dropped a frame of it
	endedAt         int  // the step at which its peer has gone, 0 before
	lastHandledStep int  // the step at which a handler of its frames last ended
	helloStep       int  // the step at which the handler of its hello began
	activeStep      int  // the step at which its last successful handler began
	pongStep        int  // the step at which the front got its last pong
	dialed          time.Time
	// clockSet says that the relay's clock has jumped since the dial.
	clockSet bool
	record   engine.Record
	// expires is when its token expires.
	expires time.Time

	// What the peer has read.
	heard    int
	welcomed bool
	online   bool
	viewers  viewerList

	// What the relay has posted.
	posts         int
	welcomePosted bool                // welcome was posted
	admitted      int                 // the step of the first welcome
	pingStep      int                 // the step of the last ping
	answers       map[string]int      // counts of errors and results, by kind
	posted        viewerList          // of viewers
	forgets       map[string]int      // tags that a boat was told to forget, with the step
	statuses      []bool              // that were posted
	toldAt        int                 // the step of the last of them
	last          map[*connection]int // the number that was posted last, by sender
	got           map[string]bool     // everything that was posted, by mark
}

func connectionOf(socket *engine.Socket) *connection { return socket.Owner.(*connection) }

// forgotten reports whether the connection's record in the table may have expired.
func (conn *connection) forgotten() bool { return conn.record.Forgotten(conn.world.e, 0) }

func (conn *connection) String() string { return conn.sock.String() }

// viewerList is what a boat believes about its viewers.
type viewerList struct {
	count int
	tags  map[string]bool
}

func (p *viewerList) apply(c wire.Viewers) {
	if p.tags == nil {
		p.tags = map[string]bool{}
	}
	p.count = c.Count
	for _, t := range c.Attach {
		p.tags[t] = true
	}
	for _, t := range c.Detach {
		delete(p.tags, t)
	}
}

func (p *peer) dial() {
	w := p.world
	w.serial++
	conn := &connection{
		world: w, peer: p, n: w.serial, dialed: w.e.Now(), record: engine.NewRecord(w.e),
		answers: map[string]int{}, forgets: map[string]int{}, last: map[*connection]int{}, got: map[string]bool{},
	}
	p.conns = append(p.conns, conn)
	p.dials++
	conn.sock = w.e.Dial(conn, p.name, "/v1/aelos", nil, 1)
}

func (conn *connection) opened() {
	w := conn.world
	if w.wellBehaved || !w.e.Chance(w.plan.late) {
		conn.hello()
	}
}

func (conn *connection) ended() {
	p := conn.peer
	conn.endedAt = conn.world.e.Step
	p.conns = slices.DeleteFunc(p.conns, func(x *connection) bool { return x == conn })
}

// hello says hello, sometimes with an invalid token.
func (conn *connection) hello() {
	conn.sentHello = true
	w := conn.world
	p := conn.peer
	lives := []time.Duration{24 * time.Hour, 24 * time.Hour, time.Hour, time.Minute}[w.e.Rand.IntN(4)]
	if w.wellBehaved {
		lives = 24 * time.Hour
	}
	conn.expires = w.e.Now().Add(lives).Truncate(time.Second) // as a token says it
	claims := wire.BoatClaims(p.boat.org, p.boat.id, conn.expires)
	role := "boat"
	if p.viewer {
		role = "viewer"
		claims = wire.ViewerClaims(p.boat.org, p.user, p.boat.id, conn.expires)
		if p.ctl {
			claims = wire.ControllerClaims(p.boat.org, p.user, p.boat.id, conn.expires)
		}
	}
	key := secret
	if !w.wellBehaved && w.e.Chance(20) {
		key = strings.Repeat("x", 32)
		conn.expires = time.Time{}
	}
	token, err := wire.Mint([]byte(key), claims)
	if err != nil {
		panic(err)
	}
	conn.sock.Send(marshal(map[string]any{"t": "hello", "proto": p.proto, "role": role, "token": token}), true)
}

// mark makes a ciphertext that names its sender, its number and its recipient.
func (conn *connection) mark(to string) string {
	conn.seq++
	return fmt.Sprintf("%s %d %d %s .", cipherMark, conn.n, conn.seq, to)
}

// handlingOrder returns the position, from 1, at which the handlers received frame seq. It records
// the frame if that is new.
func (conn *connection) handlingOrder(seq int) int {
	if !slices.Contains(conn.handled, seq) {
		conn.handled = append(conn.handled, seq)
	}
	return slices.Index(conn.handled, seq) + 1
}

// readMark parses a ciphertext that mark has made.
func (w *world) readMark(s string) (from *connection, seq int, to string, ok bool) {
	parts := strings.Split(strings.TrimPrefix(s, cipherMark+" "), " ")
	if len(parts) != 4 || parts[3] != "." {
		return nil, 0, "", false
	}
	n, _ := strconv.Atoi(parts[0])
	seq, _ = strconv.Atoi(parts[1])
	for _, socket := range w.e.Sockets() {
		if conn := connectionOf(socket); conn.n == n {
			return conn, seq, parts[2], true
		}
	}
	return nil, 0, "", false
}

// payload makes a payload frame. kind is 1 for a snapshot, 2 for a command, 3 for an outcome and 4 for
// an identify. The counter is derived from kind, so that a changed type byte can be detected.
func payload(kind byte, tag []byte, text string) []byte {
	b := append([]byte{kind}, tag...)
	return append(binary.BigEndian.AppendUint64(b, counterOf(kind)), text...)
}

func counterOf(kind byte) uint64 { return 0x0102030405060700 + uint64(kind) }

func (conn *connection) open() bool { return conn.sock.Open() && conn.sock.Attached() }

// newest returns the peer's newest open connection, or nil.
func (p *peer) newest() *connection {
	for _, conn := range slices.Backward(p.conns) {
		if conn.open() {
			return conn
		}
	}
	return nil
}

// acts offers the engine the peer's possible next actions, each with a weight.
func (p *peer) acts(add func(int, func())) {
	w := p.world
	conn := p.newest()
	if conn == nil {
		if len(p.conns) == 0 {
			add(3, p.dial)
		}
		return
	}
	churn := w.e.Plan.Churn
	add(churn, func() { conn.sock.HangUp() })
	add(churn, func() { conn.sock.Lose() })
	if !p.viewer && len(p.conns) < 3 {
		add(churn, p.dial) // a takeover
	}
	if !conn.sentHello {
		add(2, conn.hello)
		return
	}
	if conn.sock.Queued() > 3 {
		return
	}
	if p.viewer && conn.welcomed {
		add(w.plan.frames, func() { conn.handshake(); conn.command() })
	}
	if !p.viewer && conn.welcomed && len(conn.viewers.tags) > 0 {
		add(w.plan.frames, func() { conn.publish() })
	}
	if w.plan.odd > 0 && w.e.Chance(100) {
		add(w.plan.odd, conn.misbehave)
	}
}

// handshake sends an hs1 with a made-up tag, which the relay must replace.
func (conn *connection) handshake() {
	conn.sock.Send(marshal(map[string]any{"t": "hs1", "vs": "00000001", "e": conn.mark("boat")}), true)
}

// command sends a command, if the protocol has any.
func (conn *connection) command() {
	if conn.peer.proto == 2 {
		kind := []byte{2, 4}[conn.world.e.Rand.IntN(2)]
		conn.sock.Send(payload(kind, nil, conn.mark("boat")), false)
	}
}

// publish sends something to each of the viewers that a boat believes in.
func (conn *connection) publish() {
	var tags []string
	for t := range conn.viewers.tags {
		tags = append(tags, t)
	}
	slices.Sort(tags)
	for _, t := range tags {
		tag, err := wire.ParseTag(t)
		if err != nil {
			continue
		}
		switch n := conn.world.e.Rand.IntN(4); {
		case n == 0:
			conn.sock.Send(marshal(map[string]any{"t": "hs2", "vs": t, "e": conn.mark(t), "s": "s"}), true)
		case n == 1 && conn.peer.proto == 2:
			conn.sock.Send(payload(3, tag[:], conn.mark(t)), false)
		default:
			conn.sock.Send(payload(1, tag[:], conn.mark(t)), false)
		}
	}
}

// misbehave sends a malformed frame, one that its role must not send, or a ping.
func (conn *connection) misbehave() {
	n := conn.world.e.Rand.IntN(6)
	conn.misbehaved = conn.misbehaved || n < 5
	switch {
	case n == 0:
		conn.sock.Send([]byte(`{"t":"welcome","proto":2}`), true)
	case n == 1:
		conn.sock.Send([]byte(`{"t":`), true)
	case n == 2:
		conn.sock.Send([]byte{1, 2, 3}, false)
	case n == 3 && conn.peer.viewer:
		conn.sock.Send(payload(1, nil, conn.mark("boat")), false)
	case n == 4 && conn.peer.viewer:
		conn.sock.Send(marshal(map[string]any{"t": "hs2", "vs": "00000001", "e": conn.mark("boat"), "s": "s"}), true)
	case n == 3:
		conn.sock.Send(payload(2, []byte{0, 0, 0, 1}, conn.mark("00000001")), false)
	case n == 4:
		conn.sock.Send(payload(1, []byte{0, 0, 0, 1}, conn.mark("00000001")), false)
	default:
		conn.sock.Send([]byte(`{"t":"ping"}`), true)
	}
}
