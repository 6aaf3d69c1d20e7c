package scenarios

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/wire"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// How a peer behaves.
const (
	alive        = iota // reads, and answers pings and closes
	unresponsive        // reads, and answers nothing
	vanished            // the network is gone: what is sent to it is swallowed
)

// peer is the client end of one connection. It reads continuously, and queues the frames until the
// test asks for them.
type peer struct {
	*rawpeer.Peer
	w     *world
	name  string
	nc    net.Conn
	br    *bufio.Reader
	write chan struct{} // held while writing; a mutex would stop the clock of the bubble
	mode  atomic.Int32
	done  chan struct{} // closed when it has stopped reading

	mu     sync.Mutex
	frames []arrival
	pings  []time.Time // those without payload: keepalive
	over   *ending
}

type arrival struct {
	frame *skaldpb.RelayFrame
	at    time.Time
}

// ending is how a connection ended; the code is 0 without a close frame.
type ending struct {
	code   gateway.CloseCode
	reason string
	at     time.Time
}

// dialOptions says how a peer connects.
type dialOptions struct {
	from   string      // the client address that the proxy reports; "" picks a new one
	direct string      // the address of the transport; "" is the proxy
	pace   pace        // how fast it reads
	mode   int32       // how the peer behaves, from the start
	header http.Header // further headers
}

// pace is a reading speed: bytes at a time, and the pause after them.
type pace struct {
	bytes int
	pause time.Duration
}

// request dials and asks for an upgrade.
func (w *world) request(l dialOptions) (net.Conn, *bufio.Reader, *http.Response) {
	w.T.Helper()
	if l.from == "" {
		l.from = w.NewIP()
	}
	if l.direct == "" {
		l.direct = "127.0.0.1"
	}
	nc, ok := w.Pipes.Dial(l.direct)
	if !ok {
		w.T.Fatal("failed to dial: the relay is not listening")
	}
	h := http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"},
		"Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="}, "X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {l.from},
	}
	maps.Copy(h, l.header)
	req, err := http.NewRequest(http.MethodGet, "http://relay"+skald.Path, nil)
	if err != nil {
		w.T.Fatal(err)
	}
	req.Header = h
	if err := req.Write(nc); err != nil {
		w.T.Fatalf("failed to ask for an upgrade: %v", err)
	}
	var r io.Reader = nc
	if l.pace.bytes > 0 {
		r = &slowReader{nc, l.pace, l.pace.bytes}
	}
	br := bufio.NewReader(r)
	res, err := http.ReadResponse(br, req)
	if err != nil {
		w.T.Fatalf("failed to upgrade: %v", err)
	}
	return nc, br, res
}

// slowReader reads at a pace.
type slowReader struct {
	net.Conn
	pace pace
	left int
}

func (r *slowReader) Read(b []byte) (int, error) {
	if r.left == 0 {
		time.Sleep(r.pace.pause)
		r.left = r.pace.bytes
	}
	n, err := r.Conn.Read(b[:min(len(b), r.left)])
	r.left -= n
	return n, err
}

// dial connects and takes the challenge.
func (w *world) dial(name string, l dialOptions) *peer {
	w.T.Helper()
	nc, br, res := w.request(l)
	if res.StatusCode != http.StatusSwitchingProtocols {
		w.T.Fatalf("%s was refused with %s", name, res.Status)
	}
	p := &peer{w: w, name: name, nc: nc, br: br, write: make(chan struct{}, 1), done: make(chan struct{})}
	p.Peer = rawpeer.Over(w.T, name, p.send, p.want)
	p.mode.Store(l.mode)
	w.Peers = append(w.Peers, p)
	go p.read()
	p.WantChallenge()
	return p
}

// refused dials and expects an HTTP status instead of a connection.
func (w *world) refused(status int, l dialOptions) *http.Response {
	w.T.Helper()
	nc, _, res := w.request(l)
	defer nc.Close()
	if res.StatusCode != status {
		w.T.Fatalf("upgrade was answered with %s, want %d", res.Status, status)
	}
	return res
}

func (p *peer) read() {
	defer close(p.done)
	for {
		f, err := wire.ReadServer(p.br)
		if err != nil {
			p.ended(ending{})
			return
		}
		h := f.Header
		payload := f.Payload
		switch mode := p.mode.Load(); {
		case mode == vanished, h.OpCode == ws.OpPong:
		case h.OpCode == ws.OpPing:
			if len(payload) == 0 {
				p.mu.Lock()
				p.pings = append(p.pings, time.Now())
				p.mu.Unlock()
			}
			if mode == alive {
				p.control(ws.OpPong, payload)
			}
		case h.OpCode == ws.OpClose:
			e := ending{code: gateway.CloseNoStatus}
			if len(payload) >= 2 {
				e = ending{code: gateway.CloseCode(binary.BigEndian.Uint16(payload)), reason: string(payload[2:])}
			}
			p.ended(e)
			if mode == alive {
				p.control(ws.OpClose, payload)
				_ = p.nc.Close()
				return
			}
		default:
			f := new(skaldpb.RelayFrame)
			if h.OpCode != ws.OpBinary || proto.Unmarshal(payload, f) != nil || (f.GetFrame() == nil && f.GetResults() == nil && f.GetDelivery() == nil && f.GetClientStates() == nil) {
				p.w.T.Errorf("%s got a message that is no frame: opcode %#x, %d bytes", p.name, h.OpCode, len(payload))
			}
			p.mu.Lock()
			p.frames = append(p.frames, arrival{f, time.Now()})
			p.mu.Unlock()
		}
	}
}

// ended notes the first sign that the connection is over.
func (p *peer) ended(e ending) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over == nil {
		e.at = time.Now()
		p.over = &e
	}
}

func (p *peer) control(op ws.OpCode, payload []byte) { _ = p.put(ws.NewFrame(op, true, payload)) }

// put writes one WebSocket frame.
func (p *peer) put(f ws.Frame) error {
	b, err := ws.CompileFrame(ws.MaskFrameInPlace(f))
	if err != nil {
		return err
	}
	p.write <- struct{}{}
	defer func() { <-p.write }()
	_, err = p.nc.Write(b)
	return err
}

// send sends a frame and waits until the relay has handled it.
func (p *peer) send(f *skaldpb.RelayFrame) {
	p.w.T.Helper()
	if err := p.trySend(f); err != nil {
		p.w.T.Fatalf("%s failed to send %s: %v", p.name, rawpeer.Describe(f), err)
	}
	p.w.Settle()
}

// trySend sends a frame to a relay that may hang up meanwhile.
func (p *peer) trySend(f *skaldpb.RelayFrame) error {
	b, err := proto.Marshal(f)
	if err != nil {
		return err
	}
	return p.put(ws.NewBinaryFrame(b))
}

// vanish makes the network of the peer disappear: nobody is told.
func (p *peer) vanish() { p.mode.Store(vanished) }

// Done implements bubble.Peer.
func (p *peer) Done() <-chan struct{} { return p.done }

// Drop closes the transport without a close frame.
func (p *peer) Drop() { _ = p.nc.Close() }

// close performs the WebSocket closing handshake.
func (p *peer) close() {
	p.control(ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, ""))
	p.w.Settle()
}

// next takes the next frame that has come; nil for none.
func (p *peer) next() *arrival {
	p.w.Settle()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.frames) == 0 {
		return nil
	}
	a := p.frames[0]
	p.frames = p.frames[1:]
	return &a
}

// want takes the next frame, which must be there.
func (p *peer) want(what string) *skaldpb.RelayFrame {
	p.w.T.Helper()
	a := p.next()
	if a == nil {
		p.w.T.Fatalf("%s got nothing, want %s; %s", p.name, what, p.describeState())
	}
	return a.frame
}

func (p *peer) wantNothing() {
	p.w.T.Helper()
	if a := p.next(); a != nil {
		p.w.T.Fatalf("%s got %s, want nothing", p.name, rawpeer.Describe(a.frame))
	}
	if p.end() != nil {
		p.w.T.Fatalf("%s: %s, want it open", p.name, p.describeState())
	}
}

func (p *peer) end() *ending {
	p.w.Settle()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.over
}

func (p *peer) describeState() string {
	e := p.end()
	if e == nil {
		return "the connection is open"
	}
	return fmt.Sprintf("the connection ended %v ago with %d %q", time.Since(e.at), e.code, e.reason)
}

// wantEnd expects that nothing more has come and the connection is over.
func (p *peer) wantEnd(code gateway.CloseCode) *ending {
	p.w.T.Helper()
	if a := p.next(); a != nil {
		p.w.T.Fatalf("%s got %s, want the end", p.name, rawpeer.Describe(a.frame))
	}
	e := p.end()
	if e == nil || e.code != code {
		p.w.T.Fatalf("%s: %s, want code %d", p.name, p.describeState(), code)
	}
	return e
}

// wantRefusal expects an AuthError and the end.
func (p *peer) wantRefusal(code string) {
	p.w.T.Helper()
	p.WantAuthError(code)
	p.wantEnd(gateway.ClosePolicy)
}
