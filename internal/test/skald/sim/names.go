package sim

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
)

// Name implements engine.Namer: it replaces the keys in a trace by the names of peers.
func (w *world) Name(text string) string {
	if w.names == nil {
		var pairs []string
		for _, ns := range w.spaces {
			pairs = append(pairs, ns.group, fmt.Sprintf("ns%d", ns.index))
		}
		for _, p := range w.peers {
			pairs = append(pairs, p.ident.hex, p.name, p.ident.hex[:16], p.name)
		}
		w.names = strings.NewReplacer(pairs...)
	}
	return w.names.Replace(text)
}

// Value names messages and frames in the table.
func (w *world) Value(raw []byte) string {
	if m := w.findMessage(raw); m != nil {
		return m.String()
	}
	var f skaldpb.RelayFrame
	if len(raw) > 32 && proto.Unmarshal(raw, &f) == nil && f.GetFrame() != nil {
		return w.describe(&f)
	}
	return ""
}

// Describe names an encoded frame.
func (w *world) Describe(data []byte, _ bool) string {
	var f skaldpb.RelayFrame
	if proto.Unmarshal(data, &f) != nil {
		return "what cannot be decoded"
	}
	return w.describe(&f)
}

// describe names a frame.
func (w *world) describe(f *skaldpb.RelayFrame) string {
	var parts []string
	if f.GetFrame() != nil {
		parts = append(parts, w.describePlain(f))
	}
	if d := f.GetDelivery(); d != nil {
		parts = append(parts, fmt.Sprintf("Delivery %d after %d", d.GetNumber(), d.GetAfter()))
	}
	if ack := f.GetAck(); ack != 0 {
		parts = append(parts, fmt.Sprintf("ack %d", ack))
	}
	if env := f.GetEnvelope(); env != nil {
		parts = append(parts, fmt.Sprintf("Envelope %d", env.GetNumber()))
		for _, in := range env.GetEntries() {
			parts = append(parts, fmt.Sprintf("[%s, id %d after %d]", w.describe(in.GetFrame()), in.GetId(), in.GetAfter()))
		}
	}
	if r := f.GetResults(); r != nil {
		parts = append(parts, fmt.Sprintf("Results %d", r.GetEnvelope()))
		for _, r := range r.GetResults() {
			parts = append(parts, fmt.Sprintf("[%s, retry %t]", cmp.Or(w.describe(r.GetAnswer()), "no answer"), r.GetRetry()))
		}
	}
	return strings.Join(parts, " ")
}

func (w *world) describePlain(f *skaldpb.RelayFrame) string {
	name := func(pub []byte) string {
		if p := w.peerOf(pub); p != nil {
			return p.name
		}
		return hex.EncodeToString(pub)
	}
	switch f := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_Message:
		if m := w.findMessage(f.Message.GetCiphertext()); m != nil {
			return m.String()
		}
		return "a message"
	case *skaldpb.RelayFrame_PresenceEvent:
		return fmt.Sprintf("PresenceEvent %s %s", name(f.PresenceEvent.GetPubkey()),
			onOff(f.PresenceEvent.GetStatus() == skaldpb.Status_STATUS_ONLINE))
	case *skaldpb.RelayFrame_PresenceList:
		var out strings.Builder
		out.WriteString("PresenceList")
		for _, pub := range f.PresenceList.GetOnline() {
			out.WriteString(" " + name(pub))
		}
		return out.String()
	case *skaldpb.RelayFrame_PeerOffline:
		return "PeerOffline " + name(f.PeerOffline.GetPeer())
	case *skaldpb.RelayFrame_ClientPaired:
		return "ClientPaired " + name(f.ClientPaired.GetClientEd25519Pub())
	case *skaldpb.RelayFrame_Error:
		return "Error " + f.Error.GetCode()
	case *skaldpb.RelayFrame_AuthError:
		return "AuthError " + f.AuthError.GetCode()
	default:
		full := fmt.Sprintf("%T", f)
		return full[strings.LastIndexByte(full, '_')+1:]
	}
}
