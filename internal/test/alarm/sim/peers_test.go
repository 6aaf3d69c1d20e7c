package sim

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// peer is the agent or a phone. The relay of this world accepts any signature.
type peer struct {
	name string
	key  []byte
	// socket is its latest connection, and ready says that the relay has admitted that.
	socket *engine.Socket
	ready  bool
	// envelopes and delivered are the last numbers on that connection.
	envelopes, delivered uint64
	pairing              bool
}

func newPeer(name string) *peer {
	key := sha256.Sum256([]byte(name))
	return &peer{name: name, key: key[:]}
}

func (p *peer) keyPrefix() inbox.KeyPrefix { return inbox.PrefixOf(inbox.Key(p.key)) }

func (p *peer) connected() bool { return p.socket != nil && p.socket.Attached() }

func (p *peer) send(f *skaldpb.RelayFrame) {
	data, err := proto.Marshal(f)
	if err != nil {
		panic(err)
	}
	p.socket.Send(data, false)
}

func (p *peer) command(f *skaldpb.RelayFrame) {
	p.envelopes++
	p.send(&skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: p.envelopes, Stream: 1, Entries: []*skaldpb.Entry{{Frame: f}}}})
}

var pairingToken = bytes.Repeat([]byte{7}, 32)

func (w *world) namespace() []byte {
	sum := sha256.Sum256(slices.Concat([]byte("skald-namespace-v1\x00"), w.agent.key))
	return sum[:]
}

// dial leaves an earlier connection as it is, so that its frames may still be handled.
func (w *world) dial(p *peer) {
	p.ready = false
	p.envelopes = 0
	p.delivered = 0
	p.socket = w.e.Dial(p, p.name, skald.Path, nil, 1)
	if p == w.agent {
		w.asked = nil
	}
}

func (w *world) auth(p *peer) *skaldpb.RelayFrame {
	const android = skaldpb.Platform_PLATFORM_ANDROID
	a := &skaldpb.Auth{Signature: make([]byte, 64), Acks: true, Alarms: true}
	switch {
	case p == w.agent:
		a.Role = &skaldpb.Auth_Agent{Agent: &skaldpb.AuthAgent{AgentEd25519Pub: p.key}}
	case p.pairing:
		a.Role = &skaldpb.Auth_Pairing{Pairing: &skaldpb.AuthPairing{
			NamespaceId: w.namespace(), ClientEd25519Pub: p.key, ClientX25519Pub: p.key, PairingToken: pairingToken, DeviceToken: p.name, Platform: android,
		}}
	default:
		a.Role = &skaldpb.Auth_Client{Client: &skaldpb.AuthClient{NamespaceId: w.namespace(), ClientEd25519Pub: p.key, DeviceToken: p.name, Platform: android}}
	}
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Auth{Auth: a}}
}

func authorize(phones []*peer) *skaldpb.RelayFrame {
	list := &skaldpb.Authorize{}
	for _, p := range phones {
		list.Clients = append(list.Clients, p.key)
	}
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: list}}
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
