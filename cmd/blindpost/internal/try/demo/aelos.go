package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli/driver"
	peer "blindpost/shared/client/aelos"
	"blindpost/shared/dialect/aelos"
)

const (
	aelosOrg, aelosBoat = "harbour-club", "bianca"
	aelosPath           = "environment.depth.belowTransducer"
	aelosDepth          = "4.2" // in metres
	aelosArm            = "arm the anchor watch"
	aelosArmed          = "the anchor watch is armed"
)

// aelosDemo shows a boat, its owner ashore, a guest, and their relay.
type aelosDemo struct {
	*scenario

	// keys holds the key pairs of the boat, Ana and Ben, in that order.
	keys     [3]peer.KeyPair
	boat     *peer.Boat
	boatEnd  *aelosConn
	ana      *peer.Viewer
	anaEnd   *aelosConn
	ends     []*aelosConn
	messages [][]byte // all that the relay could see inside TLS
}

// aelosConn is the connection of a boat or a viewer. It is read only while the demo waits for one of its events.
type aelosConn struct {
	demo    *aelosDemo
	line    *peer.Line
	receive func(peer.Message) ([]peer.Message, peer.Event, error)
	events  *driver.Events
}

// aelosPeer is a boat or a viewer.
type aelosPeer interface {
	Hello(token string) peer.Message
	Receive(peer.Message) ([]peer.Message, peer.Event, error)
}

func (d *aelosDemo) play(ctx context.Context) {
	defer func() {
		d.hangUp()
		d.stopRelay(ctx)
	}()
	d.runChapters(ctx, d.openRelay, d.watch, d.command, d.guest, d.search)
}

func (d *aelosDemo) openRelay(ctx context.Context) error {
	d.chapter("A relay",
		"A boat is moored in a marina, behind a network that nobody can connect to. So the boat and an app ashore both dial out to a relay. A backend that both trust gives them tokens for the relay, and each other's public key.")
	for i := range d.keys {
		var err error
		if d.keys[i], err = peer.GenerateKeyPair(rand.Reader); err != nil {
			return d.check(err, "keys are generated")
		}
	}
	if err := d.startRelay(ctx, aelos.Path); err != nil {
		return err
	}
	refused := func(secret string, lifetime time.Duration) error {
		e, err := d.connect(ctx, peer.NewBoat(peer.BoatConfig{Random: rand.Reader}), secret, peer.BoatClaims(aelosOrg, aelosBoat, time.Now().Add(lifetime)))
		if err != nil {
			return err
		}
		return awaitAelos(ctx, e, "a refusal", func(r peer.Refused) bool { return r.Code == peer.CodeAuth })
	}
	_ = d.check(errors.Join(refused(d.relay.aelosSecret, -time.Hour), refused(rand.Text()+rand.Text(), time.Hour)),
		"with an expired or a forged token it lets nobody in")
	return nil
}

func (d *aelosDemo) watch(ctx context.Context) (err error) {
	d.chapter("A viewer", "The boat connects, and Ana, its owner, opens the app. They perform a handshake through the relay and agree on keys for this session.")
	d.boat = peer.NewBoat(peer.BoatConfig{Keys: d.keys[0], Apps: []peer.PublicKey{d.keys[1].Public, d.keys[2].Public}, Random: rand.Reader})
	if d.boatEnd, err = d.connect(ctx, d.boat, d.relay.aelosSecret, peer.BoatClaims(aelosOrg, aelosBoat, time.Now().Add(time.Hour))); err == nil {
		err = awaitAelos[peer.Welcomed](ctx, d.boatEnd, "a welcome", nil)
	}
	if d.check(err, "the relay lets the boat in") != nil {
		return err
	}
	d.ana, d.anaEnd, err = d.view(ctx, 1, peer.ControllerClaims(aelosOrg, "ana", aelosBoat, time.Now().Add(time.Hour)))
	return d.check(err, "Ana sees the instruments: %s m of water under the keel", aelosDepth)
}

// view connects the nth viewer, and returns when the boat has counted it and it has read a snapshot.
func (d *aelosDemo) view(ctx context.Context, n int, claims peer.Claims) (*peer.Viewer, *aelosConn, error) {
	v := peer.NewViewer(peer.ViewerConfig{Keys: d.keys[n], Boat: d.keys[0].Public, Random: rand.Reader})
	e, err := d.connect(ctx, v, d.relay.aelosSecret, claims)
	if err == nil {
		err = awaitAelos(ctx, e, "news of the boat", func(is peer.BoatIs) bool { return is.Online })
	}
	if err == nil {
		err = awaitAelos(ctx, d.boatEnd, "the number of viewers", func(w peer.Watched) bool { return w.Count == n })
	}
	if err == nil {
		err = awaitAelos(ctx, d.boatEnd, "the handshake", func(s peer.Secured) bool { return s.App == d.keys[n].Public })
	}
	if err != nil {
		return nil, nil, err
	}
	if err := d.publishDepth(ctx); err != nil {
		return nil, nil, err
	}
	return v, e, awaitAelos(ctx, e, "a snapshot with the latest depth", hasLatestDepth)
}

// publishDepth sends the snapshot of a window in which the boat has measured the depth twice.
func (d *aelosDemo) publishDepth(ctx context.Context) error {
	var sampler peer.Sampler
	for _, depth := range []string{"4.1", aelosDepth} {
		if err := sampler.Add(peer.Reading{Path: aelosPath, Value: []byte(depth), Source: "sounder.SD"}); err != nil {
			return err
		}
	}
	snapshots, err := d.boat.Publish(sampler.Flush(time.Now()))
	if err != nil {
		return err
	}
	return d.boatEnd.send(ctx, snapshots...)
}

func hasLatestDepth(r peer.Received) bool {
	_, readings, err := peer.DecodeSnapshot(r.Plaintext)
	if err != nil || len(readings) != 1 {
		return false
	}
	return readings[0].Path == aelosPath && string(readings[0].Value) == aelosDepth
}

func (d *aelosDemo) command(ctx context.Context) error {
	d.chapter("The anchor watch", "Ana has a token that allows commands.")
	var got peer.Received
	err := d.anaEnd.sendCommand(ctx, d.ana, aelosArm)
	if err == nil {
		got, err = d.boatEnd.read(ctx, aelosArm)
	}
	if d.check(err, "the boat reads: %q", aelosArm) != nil {
		return err
	}
	answer, err := d.boat.Answer(got.Tag, []byte(aelosArmed))
	if err == nil {
		err = d.boatEnd.send(ctx, answer)
	}
	if err == nil {
		_, err = d.anaEnd.read(ctx, aelosArmed)
	}
	return d.check(err, "Ana reads: %q", aelosArmed)
}

func (d *aelosDemo) guest(ctx context.Context) error {
	d.chapter("A guest", "Ben has a token that allows viewing, but no commands.")
	ben, e, err := d.view(ctx, 2, peer.ViewerClaims(aelosOrg, "ben", aelosBoat, time.Now().Add(time.Hour)))
	if d.check(err, "Ben sees the instruments too") != nil {
		return err
	}
	if err = e.sendCommand(ctx, ben, aelosArm); err == nil {
		err = awaitAelos[peer.Answered](ctx, e, "the relay's refusal", nil)
	}
	_ = d.check(err, "he sends a command, and the relay refuses it")
	d.tell("The boat switches off.")
	_ = d.boatEnd.line.Close() // the next check shows whether the relay has noticed
	isAway := func(is peer.BoatIs) bool { return !is.Online }
	_ = d.check(errors.Join(awaitAelos(ctx, d.anaEnd, "news for Ana", isAway), awaitAelos(ctx, e, "news for Ben", isAway)),
		"Ana and Ben are told at once that it is away")
	return nil
}

func (d *aelosDemo) search(ctx context.Context) error {
	d.chapter("What the relay knows",
		"The relay stops. All that passed through it inside TLS, its log and its database are searched for what was said: as text, in hex and in base64.")
	d.hangUp()
	everything, _, err := d.stopAndCollect(ctx)
	if err != nil {
		return err
	}
	everything = append(everything, d.messages...)
	_ = d.check(foundIn(everything, []byte(`"t":"hs1"`)), "the search works: it does find the handshakes, which the relay has to carry")
	return d.check(notReadable(everything, []string{aelosPath, aelosArm, aelosArmed}), "none of the readings, commands and answers is there")
}

// connect dials the relay, and says hello with a token that is signed as the backend would.
func (d *aelosDemo) connect(ctx context.Context, p aelosPeer, secret string, claims peer.Claims) (*aelosConn, error) {
	token, err := peer.Mint([]byte(secret), claims)
	if err != nil {
		return nil, err
	}
	e := &aelosConn{demo: d, receive: p.Receive, events: driver.NewEvents()}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: d.relay.trusted(), DisableKeepAlives: true}}
	return e, d.withTimeout(ctx, func(ctx context.Context) (err error) {
		if e.line, _, err = peer.Dial(ctx, d.relay.url(aelos.Path), peer.DialOptions{Client: client}); err != nil { //nolint:bodyclose // it is closed
			return err
		}
		d.ends = append(d.ends, e)
		return e.send(ctx, p.Hello(token))
	})
}

func (d *aelosDemo) hangUp() {
	for _, e := range d.ends {
		e.line.Abort()
	}
	d.ends = nil
}

func (e *aelosConn) send(ctx context.Context, all ...peer.Message) error {
	for _, m := range all {
		e.demo.messages = append(e.demo.messages, slices.Clone(m.Data))
	}
	return e.line.Send(ctx, all...)
}

func (e *aelosConn) sendCommand(ctx context.Context, v *peer.Viewer, command string) error {
	m, err := v.Command([]byte(command))
	if err != nil {
		return err
	}
	return e.send(ctx, m)
}

// read waits for a payload that decrypts to text.
func (e *aelosConn) read(ctx context.Context, text string) (got peer.Received, err error) {
	err = awaitAelos(ctx, e, "the message", func(r peer.Received) bool {
		got = r
		return string(r.Plaintext) == text
	})
	return got, err
}

// awaitAelos reads a connection, and sends the peer's replies, until an event fits.
func awaitAelos[E any](ctx context.Context, e *aelosConn, what string, fits func(E) bool) error {
	return e.demo.withTimeout(ctx, func(ctx context.Context) error {
		for {
			if _, ok, _ := driver.TakeEvent(e.events, fits); ok {
				return nil
			}
			m, err := e.line.Receive(ctx)
			if err != nil {
				return fmt.Errorf("%s did not arrive: %w", what, err)
			}
			e.demo.messages = append(e.demo.messages, slices.Clone(m.Data))
			replies, event, err := e.receive(m)
			if err == nil {
				err = e.send(ctx, replies...)
			}
			if err != nil {
				return err
			}
			e.events.Put(event)
		}
	})
}
