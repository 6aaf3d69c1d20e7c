package conformance

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	wire "blindpost/shared/client/aelos"
)

// boat identifies one boat of an organisation. Its methods open connections as that boat, which
// publishes data, or as viewers, which receive it.
type boat struct {
	t       *testing.T
	r       *relay
	org, id string
}

// boat returns a boat with a fresh organisation and id. It is not connected yet.
func (r *relay) boat(t *testing.T) *boat {
	n := r.number()
	return &boat{t: t, r: r, org: fmt.Sprint("org-", n), id: fmt.Sprint("boat-", n)}
}

func inAnHour() time.Time { return time.Now().Add(time.Hour) }

// mint signs a token with these claims, and registers it as a secret that must not appear in the log.
func (b *boat) mint(c wire.Claims) string {
	b.t.Helper()
	token, err := wire.Mint(b.r.Secret, c)
	if err != nil {
		b.t.Fatal(err)
	}
	b.r.secrets.Add("a token", []byte(token))
	return token
}

// hello opens a connection and says hello; the scenario goes on with the answer.
func (b *boat) hello(name string, proto int, role string, c wire.Claims, opts ...dialOptions) *peer {
	b.t.Helper()
	var l dialOptions
	if len(opts) > 0 {
		l = opts[0]
	}
	p := b.r.connect(b.t, name, l)
	p.role.Store(role)
	p.send(wire.Hello{Proto: proto, Role: role, Token: b.mint(c)})
	return p
}

// dial connects the boat and reads its welcome. The viewers frame is left unread.
func (b *boat) dial(opts ...dialOptions) *peer { b.t.Helper(); return b.dialProto(2, opts...) }

func (b *boat) dialProto(proto int, opts ...dialOptions) *peer {
	b.t.Helper()
	p := b.hello(b.id, proto, "boat", wire.BoatClaims(b.org, b.id, inAnHour()), opts...)
	p.wantWelcome(proto)
	return p
}

// dialAlone connects a boat that has no viewers. The relay may or may not send a viewers frame.
func (b *boat) dialAlone(opts ...dialOptions) *peer {
	b.t.Helper()
	return b.dialAloneProto(2, opts...)
}

func (b *boat) dialAloneProto(proto int, opts ...dialOptions) *peer {
	b.t.Helper()
	p := b.dialProto(proto, opts...)
	p.syncRoster()
	if len(p.roster) > 0 {
		b.t.Fatalf("%s is told of the viewers %v, want none", b.id, p.roster)
	}
	return p
}

// syncRoster sends a ping, and applies every viewers frame before the pong to the boat's list of
// viewers.
func (p *peer) syncRoster() {
	p.t.Helper()
	p.send(wire.Ping{})
	for {
		e := p.frame("viewers or pong")
		switch c := e.control.(type) {
		case wire.Pong:
			return
		case wire.Viewers:
			p.apply(c)
		default:
			p.failUnexpected("viewers or pong", e)
		}
	}
}

// viewer connects a read-only viewer. Its boat-status frame is left unread.
func (b *boat) viewer(opts ...dialOptions) *peer { b.t.Helper(); return b.viewerProto(2, opts...) }

func (b *boat) viewerProto(proto int, opts ...dialOptions) *peer {
	b.t.Helper()
	name := fmt.Sprint("viewer-", b.r.number())
	p := b.hello(name, proto, "viewer", wire.ViewerClaims(b.org, name, b.id, inAnHour()), opts...)
	p.wantWelcome(proto)
	return p
}

// controller connects somebody who may also send commands.
func (b *boat) controller(opts ...dialOptions) *peer {
	b.t.Helper()
	return b.controllerProto(2, opts...)
}

func (b *boat) controllerProto(proto int, opts ...dialOptions) *peer {
	b.t.Helper()
	name := fmt.Sprint("controller-", b.r.number())
	p := b.hello(name, proto, "viewer", wire.ControllerClaims(b.org, name, b.id, inAnHour()), opts...)
	p.wantWelcome(proto)
	return p
}

// watched connects the boat and a controller that watches it. tag is the four-byte id that the relay
// has assigned to the controller's connection.
func (b *boat) watched() (boatConn, controller *peer, tag wire.Tag) {
	b.t.Helper()
	boatConn = b.dialAlone()
	controller = b.controller()
	controller.wantStatus(true)
	return boatConn, controller, boatConn.wantAttach(len(boatConn.roster) + 1)
}

// watch connects one more viewer.
func (b *boat) watch(boatConn *peer) (*peer, wire.Tag) {
	b.t.Helper()
	v := b.viewer()
	v.wantStatus(true)
	return v, boatConn.wantAttach(len(boatConn.roster) + 1)
}

// tagged builds a payload frame as the boat sees it, and untagged as a viewer does. To the relay,
// the counter and what follows are just bytes.
func tagged(t wire.Type, tag wire.Tag, counter uint64, body []byte) []byte {
	return append(wire.AppendTagged(nil, t, tag, counter), body...)
}

func untagged(t wire.Type, counter uint64, body []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{byte(t)}, counter), body...)
}
