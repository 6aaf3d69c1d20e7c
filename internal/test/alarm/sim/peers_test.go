package sim

import (
	"bytes"
	"crypto/sha256"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/engine"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// peer is the agent or a phone. The relay of this world accepts any signature.
type peer struct {
	*rawpeer.Identity
	// socket is its latest connection, and ready says that the relay has admitted that.
	socket *engine.Socket
	ready  bool
	// envelopes and delivered are the last numbers on that connection.
	envelopes, delivered uint64
	pairing              bool
}

func newPeer(name string) *peer {
	key := sha256.Sum256([]byte(name))
	return &peer{Identity: &rawpeer.Identity{Name: name, Pub: key[:], Exchange: key[:], Token: name, Platform: skaldpb.Platform_PLATFORM_ANDROID}}
}

func (p *peer) keyPrefix() inbox.KeyPrefix { return inbox.PrefixOf(inbox.Key(p.Pub)) }

func (p *peer) connected() bool { return p.socket != nil && p.socket.Attached() }

func (p *peer) send(f *skaldpb.RelayFrame) { p.socket.Send(rawpeer.Marshal(f), false) }

func (p *peer) command(f *skaldpb.RelayFrame) {
	p.envelopes++
	p.send(&skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: p.envelopes, Stream: 1, Entries: []*skaldpb.Entry{{Frame: f}}}})
}

var pairingToken = bytes.Repeat([]byte{7}, 32)

// dial leaves an earlier connection as it is, so that its frames may still be handled.
func (w *world) dial(p *peer) {
	p.ready = false
	p.envelopes = 0
	p.delivered = 0
	p.socket = w.e.Dial(p, p.Name, skald.Path, nil, 1)
	if p == w.agent {
		w.asked = nil
	}
}

func (w *world) auth(p *peer) *skaldpb.RelayFrame {
	var a *skaldpb.Auth
	switch {
	case p == w.agent:
		a = p.AsAgent()
	case p.pairing:
		a = p.AsPairing(w.agent.Namespace(), pairingToken)
	default:
		a = p.AsClient(w.agent.Namespace())
	}
	a.Signature = make([]byte, 64)
	a.Acks = true
	a.Alarms = true
	return rawpeer.Auth(a)
}

func authorize(phones []*peer) *skaldpb.RelayFrame {
	var keys [][]byte
	for _, p := range phones {
		keys = append(keys, p.Pub)
	}
	return rawpeer.Authorize(keys...)
}

func (w *world) Received(k *engine.Socket, raw engine.Frame) {
	p := k.Owner.(*peer)
	var f skaldpb.RelayFrame
	if k != p.socket || proto.Unmarshal(raw.Data, &f) != nil {
		return
	}
	switch d := f.GetDelivery(); {
	case f.GetChallenge() != nil:
		p.send(w.auth(p))
	case f.GetAuthOk() != nil:
		p.ready = true
	case f.GetResults() != nil && f.GetResults().GetEnvelope() == p.envelopes && w.asked != nil:
		w.answered(f.GetResults().GetResults()[0])
	case d == nil:
	case d.GetAfter() > p.delivered: // a frame is missing, which the next connection gets
		k.HangUp()
	default:
		w.received(f.GetMessage())
		p.delivered = max(p.delivered, d.GetNumber())
		p.send(&skaldpb.RelayFrame{Ack: p.delivered})
	}
}

func (w *world) Connected(*engine.Socket, bool, gateway.ConnectResult) {}

func (w *world) Ended(*engine.Socket) {}

func (w *world) Describe(data []byte, _ bool) string {
	var f skaldpb.RelayFrame
	_ = proto.Unmarshal(data, &f) // what cannot be decoded is shown as empty
	text := prototext.MarshalOptions{}.Format(&f)
	return text[:min(len(text), 300)]
}
