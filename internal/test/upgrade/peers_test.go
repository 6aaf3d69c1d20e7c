package upgrade

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	knock "blindpost/shared/client/agentknock"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// peers use the old binary first and the new one afterwards. Their keys and ids are derived from
// small numbers and from the database's timestamp, so a later run can recreate them. Aelos has
// never stored anything in the database.
type peers struct {
	testing.TB
	ctx   context.Context
	relay *knock.Relay // the relay's address, for both protocols
	at    time.Time
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func identity(n byte) *skald.Identity { return must(skald.NewIdentity(skald.Seed{n})) }

var agent, phone, revoked, latePhone = identity(1), identity(2), identity(3), identity(4)

const (
	pushToken = "the-push-token-of-the-phone"
	ios       = skaldpb.Platform_PLATFORM_IOS
)

func key(id *skald.Identity) []byte { k := id.PublicKey(); return k[:] }

func (p peers) dial(auth skald.AuthFunc) (*skald.Conn, error) {
	c := must(skald.Dial(p.ctx, p.relay.URL, skald.DialOptions{TLSConfig: p.relay.TLS, DialContext: p.relay.DialContext, Header: p.relay.Header}))
	p.Cleanup(c.Abort)
	_, err := c.Authenticate(p.ctx, auth)
	return c, err
}

func client(id *skald.Identity) skald.AuthFunc {
	return skald.ClientAuth(id, agent.Namespace(), pushToken, ios)
}

// roundTrip sends frames, waits until they are handled, and returns the messages that have come.
func (p peers) roundTrip(c *skald.Conn, frames ...*skaldpb.RelayFrame) (received string) {
	for _, f := range append(frames, rawpeer.PresenceRequest()) {
		check(c.Send(p.ctx, f))
	}
	for {
		f := must(c.Receive(p.ctx))
		if f.GetError() != nil {
			p.Fatalf("Receive = %v, want no Error frame", f)
		}
		received += strings.TrimSpace(string(f.GetMessage().GetCiphertext()))
		if f.GetPresenceList() != nil {
			return received
		}
	}
}

func messageTo(to *skald.Identity, text string) *skaldpb.RelayFrame {
	return rawpeer.Message(key(to), fmt.Appendf(nil, "%32s", text), false)
}

func pairingStart(id *skald.Identity) *skaldpb.RelayFrame {
	return rawpeer.PairingStart(key(id), 300)
}

func (p peers) pair(id *skald.Identity) {
	must(p.dial(skald.PairingAuth(id, agent.Namespace(), skald.PairingToken(key(id)), pushToken, ios))).Close()
}

// skaldBefore leaves a connected agent, a phone with two messages, a revoked phone and an open window.
func (p peers) skaldBefore() {
	a := must(p.dial(skald.AgentAuth(agent)))
	for _, id := range []*skald.Identity{phone, revoked} {
		p.roundTrip(a, pairingStart(id))
		p.pair(id)
	}
	p.roundTrip(a, rawpeer.Authorize(key(phone), key(revoked)), messageTo(revoked, "x"), rawpeer.Authorize(key(phone)), messageTo(phone, "1"), messageTo(phone, "2"), pairingStart(latePhone))
}

// skaldAfter checks that the state which skaldBefore has left is still in force.
func (p peers) skaldAfter() {
	if _, err := p.dial(client(revoked)); err == nil {
		p.Error("Authenticate of the revoked phone succeeded, want a refusal")
	}
	a := must(p.dial(skald.AgentAuth(agent)))
	p.roundTrip(a, messageTo(phone, "3"))
	if received := p.roundTrip(must(p.dial(client(phone))), messageTo(agent, "4")) + p.roundTrip(a); received != "1234" {
		p.Errorf("phone and agent hear %q, want 1234", received)
	}
	p.pair(latePhone)
}

// id is a ULID of the time of the file.
func (p peers) id(n int) string { return fmt.Sprintf("%s%016d", knock.NewID(p.at)[:10], n) }

var address, token = strings.Repeat("a", len(knock.NewAddress())), strings.Repeat("A", len(knock.NewToken()))

func (p peers) device() *knock.Device {
	return &knock.Device{Relay: p.relay, ID: p.id(0), Token: token}
}

func (p peers) caller(n int) *knock.Client {
	return &knock.Client{Relay: p.relay, AddressID: address, DeviceID: p.id(0), ID: p.id(n), Token: fmt.Sprint(n, token[1:])}
}

func (p peers) open(dial func(context.Context, knock.Options) (*knock.Conn, error)) *knock.Conn {
	c := must(dial(p.ctx, knock.Options{}))
	p.Cleanup(c.Drop)
	return c
}

func (p peers) frame(typ string, client, exchange int, kind string) knock.Frame {
	f := knock.Frame{Type: typ, ClientID: p.id(client), RequestID: p.id(exchange), Kind: kind}
	if typ == knock.Message {
		f.Payload = fmt.Appendf(nil, `"%s %d"`, kind, exchange)
	}
	return f
}

// await reads frames until want arrives. It fails on an error frame or any other message.
func (p peers) await(c *knock.Conn, want knock.Frame) {
	for {
		f := must(c.Next(p.ctx))
		f.AddressID = ""
		if string(f.Encode()) == string(want.Encode()) {
			return
		}
		if f.Type == knock.Error || f.Type == knock.Message {
			p.Fatalf("got %s, want %s", f, want)
		}
	}
}

// sendAcked sends an Agentknock message, and waits for the relay's ack.
func (p peers) sendAcked(c *knock.Conn, client, exchange int, kind string) {
	check(c.Send(p.ctx, p.frame(knock.Message, client, exchange, kind)))
	p.await(c, p.frame(knock.Ack, client, exchange, kind))
}

// receiveAndAck waits for an Agentknock message, and acknowledges it.
func (p peers) receiveAndAck(c *knock.Conn, client, exchange int, kind string) {
	p.await(c, p.frame(knock.Message, client, exchange, kind))
	check(c.Send(p.ctx, p.frame(knock.Ack, client, exchange, kind)))
}

// knockBefore leaves a connected device, a response and a request without their acks, and a pairing
// that has begun.
func (p peers) knockBefore() {
	check(p.device().Claim(p.ctx))
	check(p.device().SetAddress(p.ctx, address))
	d := p.open(p.device().Dial)
	p.sendAcked(p.open(p.caller(1).DialPairing), 1, 1, knock.Request)
	p.receiveAndAck(d, 1, 1, knock.Request)
	check(d.Send(p.ctx, knock.Frame{Type: knock.SetClientState, ClientID: p.id(1), State: "active"}))
	p.await(d, knock.Frame{Type: knock.ClientState, ClientID: p.id(1), State: "active"})
	c := p.open(p.caller(1).Dial)
	p.sendAcked(c, 1, 2, knock.Request)
	p.receiveAndAck(d, 1, 2, knock.Request)
	p.sendAcked(d, 1, 2, knock.Response)
	p.await(c, p.frame(knock.Message, 1, 2, knock.Response))
	p.sendAcked(c, 1, 3, knock.Request)
	p.sendAcked(p.open(p.caller(4).DialPairing), 4, 4, knock.Request)
}

// knockAfter continues the exchanges that knockBefore has left open, and begins a new pairing.
func (p peers) knockAfter() {
	d, c := p.open(p.device().Dial), p.open(p.caller(1).Dial)
	p.receiveAndAck(d, 1, 3, knock.Request)
	p.receiveAndAck(d, 4, 4, knock.Request)
	check(c.Send(p.ctx, p.frame(knock.Resume, 1, 2, "")))
	p.receiveAndAck(c, 1, 2, knock.Response)
	p.sendAcked(c, 1, 2, knock.Completion)
	p.receiveAndAck(d, 1, 2, knock.Completion)
	p.sendAcked(p.open(p.caller(4).DialPairing), 4, 4, knock.Completion)
	p.receiveAndAck(d, 4, 4, knock.Completion)
	p.sendAcked(p.open(p.caller(5).DialPairing), 5, 5, knock.Request)
	p.receiveAndAck(d, 5, 5, knock.Request)
}
