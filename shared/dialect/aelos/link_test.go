package aelos

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"blindpost/shared/gateway"
)

// peerLink is one connection, seen from the peer's side. Scenarios also call dial, send, say and
// hangUp from other goroutines, so those report failures with Errorf and never with Fatalf.
type peerLink struct {
	w     *world
	id    gateway.Conn
	n     *node
	frame int // number of the last frame, for its ID

	mu        sync.Mutex
	in        []gateway.Message
	first     chan struct{} // closed when the first message arrives
	closed    *closing
	mute      bool // the peer is gone, and the front does not know
	slow      bool // droppable messages are dropped
	alive     bool // the peer answers WebSocket pings, which pongCount counts
	pongCount int64
	broken    error                 // returned by each post
	arrives   bool                  // posts arrive even though they return the error in broken
	stuck     error                 // returned by each attempt to close the connection
	denied    bool                  // the front wrongly reports the connection as gone
	posted    func(gateway.Message) // called before a message is delivered
}

type closing struct {
	code   gateway.CloseCode
	reason string
}

// peerAddress is the remote address of all test connections.
const peerAddress = "192.0.2.1"

// dial opens a connection, on the first process unless another is named.
func (w *world) dial(node ...int) *peerLink {
	w.t.Helper()
	l := &peerLink{w: w, id: gateway.Conn("conn" + strconv.Itoa(w.next())), n: w.nodes[0], first: make(chan struct{})}
	if len(node) > 0 {
		l.n = w.nodes[node[0]]
	}
	w.front.add(l)
	res, err := l.n.core.Connect(context.Background(), gateway.ConnectEvent{
		Conn: l.id, Path: Path, RemoteIP: netip.MustParseAddr(peerAddress), At: time.Now(),
	})
	if err != nil || !res.Accepted() {
		w.t.Errorf("failed to connect: %v, %v", res.Status, err)
	}
	return l
}

// event is a frame as the front gives it to the relay.
func (l *peerLink) event(data []byte, text bool) gateway.FrameEvent {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frame++
	return gateway.FrameEvent{Conn: l.id, ID: "f" + strconv.Itoa(l.frame), Data: data, Text: text, At: time.Now()}
}

// sendErr sends a frame and returns the handler's error.
func (l *peerLink) sendErr(data []byte, text bool) error {
	before := bytes.Clone(data)
	_, err := l.n.core.Frame(context.Background(), l.event(data, text))
	if !bytes.Equal(before, data) {
		l.w.t.Errorf("the relay has changed the frame")
	}
	return err
}

func (l *peerLink) send(data []byte) {
	l.w.t.Helper()
	if err := l.sendErr(data, false); err != nil {
		l.w.t.Errorf("failed to handle a frame: %v", err)
	}
}

// say sends a formatted text frame, whereas send sends a binary one.
func (l *peerLink) say(format string, args ...any) {
	l.w.t.Helper()
	if err := l.sendErr(fmt.Appendf(nil, format, args...), true); err != nil {
		l.w.t.Errorf("failed to handle a frame: %v", err)
	}
}

// hello sends a hello frame with a token for claims.
func (l *peerLink) hello(role string, proto int, claims jwt.MapClaims) *peerLink {
	l.w.t.Helper()
	l.say(`{"t":"hello","proto":%d,"role":%q,"token":%q}`, proto, role, mint(l.w.t, secretA, claims))
	return l
}

// hangUp ends the connection; the front tells the relay.
func (l *peerLink) hangUp() {
	l.w.t.Helper()
	l.end(gateway.CloseNormal)
	if err := l.n.core.Disconnect(context.Background(), gateway.DisconnectEvent{Conn: l.id, At: time.Now()}); err != nil {
		l.w.t.Errorf("failed to handle a disconnect: %v", err)
	}
}

// end ends the connection without telling the relay.
func (l *peerLink) end(code gateway.CloseCode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed == nil {
		l.closed = &closing{code: code}
	}
}

// take appends a message to the peer's inbox. The caller holds l.mu.
func (l *peerLink) take(m gateway.Message) {
	m.Data = bytes.Clone(m.Data)
	l.in = append(l.in, m)
	select {
	case <-l.first:
	default:
		close(l.first)
	}
}

// got returns the frames received since the last call: text frames unchanged, binary frames in hex.
func (l *peerLink) got() []string {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for _, m := range l.in {
		if m.Text {
			out = append(out, string(m.Data))
		} else {
			out = append(out, fmt.Sprintf("%x", m.Data))
		}
	}
	l.in = nil
	return out
}

// want checks that exactly these frames have arrived since the last check.
func (l *peerLink) want(frames ...string) {
	l.w.t.Helper()
	if got := l.got(); !slices.Equal(got, frames) {
		l.w.t.Fatalf("%s received\n  %s\nwant\n  %s", l.id, strings.Join(got, "\n  "), strings.Join(frames, "\n  "))
	}
}

// wantClosed checks that the connection was closed with code.
func (l *peerLink) wantClosed(code gateway.CloseCode) {
	l.w.t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed == nil || l.closed.code != code {
		l.w.t.Fatalf("%s: closed is %+v, want %d", l.id, l.closed, code)
	}
}

func (l *peerLink) wantOpen() {
	l.w.t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed != nil {
		l.w.t.Fatalf("%s: closed with %+v, want it open", l.id, *l.closed)
	}
}
