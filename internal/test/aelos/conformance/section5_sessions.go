package conformance

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var section5 = []scenario{
	{Name: "Section5_SessionThroughTheRelay", Run: sessionThrough},
	{Name: "Section5_PublishesOnlyWhileWatched", Run: sessionWatched},
	{Name: "Section5_WrongKeysMakeNoSession", Run: sessionWrongKeys},
}

// sessionGroup is a boat and its viewers, with real keys and encrypted sessions.
type sessionGroup struct {
	*boat
	boatConn *peer
	boatEnd  *wire.Boat
	keys     wire.KeyPair
	apps     []wire.PublicKey
	viewers  []*sessionViewer
}

// sessionViewer is a viewer of a sessionGroup: its connection and its protocol state.
type sessionViewer struct {
	*peer
	end *wire.Viewer
}

func newKeys(t *testing.T) wire.KeyPair {
	t.Helper()
	k, err := wire.GenerateKeyPair(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// newSessionGroup makes a boat with n viewers, who all have a session.
func (b *boat) newSessionGroup(n int) *sessionGroup {
	b.t.Helper()
	c := &sessionGroup{boat: b, keys: newKeys(b.t)}
	for range n {
		keys := newKeys(b.t)
		c.apps = append(c.apps, keys.Public)
		c.viewers = append(c.viewers, &sessionViewer{end: wire.NewViewer(wire.ViewerConfig{Keys: keys, Boat: c.keys.Public, Random: rand.Reader})})
	}
	c.boatEnd = wire.NewBoat(wire.BoatConfig{Keys: c.keys, Apps: c.apps, Random: rand.Reader})
	c.connectBoat()
	for i, w := range c.viewers {
		name := fmt.Sprint("app-", b.r.number())
		token := b.mint(wire.ControllerClaims(b.org, name, b.id, inAnHour()))
		w.peer = b.r.connect(b.t, name, dialOptions{})
		w.role.Store("viewer")
		w.mustSend(w.end.Hello(token))
		wantEvent[wire.Welcomed](w.peer, w.end)
		wantEvent[wire.BoatIs](w.peer, w.end)
		if e := wantEvent[wire.Watched](c.boatConn, c.boatEnd); e.Count != i+1 {
			b.t.Fatalf("the boat has %d viewers, want %d", e.Count, i+1)
		}
		if e := wantEvent[wire.Secured](c.boatConn, c.boatEnd); e.App != c.apps[i] {
			b.t.Fatal("the boat made a session with the wrong app")
		}
		wantEvent[wire.Secured](w.peer, w.end)
	}
	return c
}

// connectBoat connects the boat, and handles any viewers frames that follow its welcome.
func (c *sessionGroup) connectBoat() {
	c.t.Helper()
	c.boatConn = c.r.connect(c.t, c.id, dialOptions{})
	c.boatConn.role.Store("boat")
	c.boatConn.mustSend(c.boatEnd.Hello(c.mint(wire.BoatClaims(c.org, c.id, inAnHour()))))
	wantEvent[wire.Welcomed](c.boatConn, c.boatEnd)
	c.boatConn.mustSend(wire.PingMessage())
	for {
		switch e := step(c.boatConn, c.boatEnd).(type) {
		case wire.Ponged:
			return
		case wire.Watched:
		default:
			c.t.Fatalf("%s gets %#v, want Watched or Ponged", c.boatConn.name, e)
		}
	}
}

func (p *peer) mustSend(all ...wire.Message) {
	p.t.Helper()
	if err := p.post(all...); err != nil {
		p.t.Fatalf("%s failed to send: %v%s", p.name, err, p.unread())
	}
}

// step passes p's next message to end, the protocol state machine of a boat or viewer. It sends the
// replies and returns the event that end reports.
func step(p *peer, end interface {
	Receive(wire.Message) ([]wire.Message, wire.Event, error)
}) wire.Event {
	p.t.Helper()
	m := p.frame("anything")
	replies, e, err := end.Receive(m.message)
	if err != nil {
		p.t.Fatalf("%s failed to handle a message: %v (%v)", p.name, err, m)
	}
	p.mustSend(replies...)
	return e
}

func wantEvent[E wire.Event](p *peer, end interface {
	Receive(wire.Message) ([]wire.Message, wire.Event, error)
}) E {
	p.t.Helper()
	got := step(p, end)
	e, ok := got.(E)
	if !ok {
		p.t.Fatalf("%s wants %T, gets %#v%s", p.name, e, got, p.unread())
	}
	return e
}

// plain formats a plaintext, and registers it as a secret that must not appear in the log.
func (r *relay) plain(format string, args ...any) []byte {
	text := fmt.Appendf(nil, format, args...)
	r.secrets.Add("a text between the ends", text)
	return text
}

// publish sends a snapshot and wants every viewer to read it.
func (c *sessionGroup) publish(text []byte) {
	c.t.Helper()
	c.send(text)
	c.read(text)
}

func (c *sessionGroup) send(text []byte) {
	c.t.Helper()
	all, err := c.boatEnd.Publish(text)
	if err != nil || len(all) != len(c.viewers) {
		c.t.Fatalf("Publish returned %d snapshots, %v, want %d", len(all), err, len(c.viewers))
	}
	c.boatConn.mustSend(all...)
}

func (c *sessionGroup) read(text []byte) {
	c.t.Helper()
	for _, w := range c.viewers {
		if e := wantEvent[wire.Received](w.peer, w.end); e.Type != wire.Snapshot || !bytes.Equal(e.Plaintext, text) {
			c.t.Fatalf("%s reads %q, want the snapshot %q", w.name, e.Plaintext, text)
		}
	}
}

// command sends a command from w, and checks that the boat decrypts it and that w decrypts the
// outcome.
func (c *sessionGroup) command(w *sessionViewer, text []byte) {
	c.t.Helper()
	m, err := w.end.Command(text)
	if err != nil {
		c.t.Fatal(err)
	}
	w.mustSend(m)
	e := wantEvent[wire.Received](c.boatConn, c.boatEnd)
	if e.Type != wire.Command || !bytes.Equal(e.Plaintext, text) {
		c.t.Fatalf("the boat reads %q, want the command %q", e.Plaintext, text)
	}
	done := append([]byte("done: "), text...)
	if m, err = c.boatEnd.Answer(e.Tag, done); err != nil {
		c.t.Fatal(err)
	}
	c.boatConn.mustSend(m)
	if e := wantEvent[wire.Received](w.peer, w.end); e.Type != wire.Outcome || !bytes.Equal(e.Plaintext, done) {
		c.t.Fatalf("%s reads %q, want the outcome %q", w.name, e.Plaintext, done)
	}
}

// Real sessions of several viewers carry all payload types, also after a new handshake.
func sessionThrough(t *testing.T, r *relay) {
	c := r.boat(t).newSessionGroup(3)
	for i := range 10 {
		c.publish(r.plain("depth %d.2 m below %s", i, c.id))
	}
	for i, w := range c.viewers {
		c.command(w, r.plain("arm the anchor watch of %s, says %d", c.id, i))
		m, err := w.end.Identify(r.plain("this is app %d of %s", i, c.id))
		if err != nil {
			t.Fatal(err)
		}
		w.mustSend(m)
		if e := wantEvent[wire.Received](c.boatConn, c.boatEnd); e.Type != wire.Identify {
			t.Fatalf("the boat got %v, want an identify", e)
		}
	}
	again, err := c.viewers[1].end.Begin()
	if err != nil {
		t.Fatal(err)
	}
	c.viewers[1].mustSend(again)
	wantEvent[wire.Secured](c.boatConn, c.boatEnd)
	wantEvent[wire.Secured](c.viewers[1].peer, c.viewers[1].end)
	c.publish(r.plain("after the rekey of %s", c.id))
	c.command(c.viewers[1], r.plain("and a command to %s", c.id))
}

// A boat stops publishing when the relay reports that it has no viewers.
func sessionWatched(t *testing.T, r *relay) {
	c := r.boat(t).newSessionGroup(1)
	c.publish(r.plain("somebody watches %s", c.id))
	c.viewers[0].close()
	if e := wantEvent[wire.Watched](c.boatConn, c.boatEnd); e.Count != 0 || c.boatEnd.Watchers() != 0 {
		t.Fatalf("the boat has %d viewers, want 0", e.Count)
	}
	if all, err := c.boatEnd.Publish([]byte("nobody watches")); err != nil || len(all) > 0 {
		t.Fatalf("Publish without viewers returned %d snapshots, %v, want none", len(all), err)
	}
}

// An app whose key the boat does not know gets no session, and so no snapshots.
func sessionWrongKeys(t *testing.T, r *relay) {
	c := r.boat(t).newSessionGroup(1)
	unknown := wire.NewViewer(wire.ViewerConfig{Keys: newKeys(t), Boat: c.keys.Public, Random: rand.Reader})
	p := c.r.connect(t, "stranger", dialOptions{})
	p.role.Store("viewer")
	p.mustSend(unknown.Hello(c.mint(wire.ViewerClaims(c.org, "stranger", c.id, inAnHour()))))
	wantEvent[wire.Welcomed](p, unknown)
	wantEvent[wire.BoatIs](p, unknown)
	wantEvent[wire.Watched](c.boatConn, c.boatEnd)
	if e := wantEvent[wire.Rejected](c.boatConn, c.boatEnd); !errors.Is(e.Err, wire.ErrBox) {
		t.Errorf("the boat rejected the handshake with %v, want %v", e.Err, wire.ErrBox)
	}
	c.publish(r.plain("not for strangers on %s", c.id))
	p.wantNothing()
}
