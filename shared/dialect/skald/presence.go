package skald

import (
	"context"
	"encoding/hex"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
)

// This file tells members who else in their namespace is connected.

// Presence makes a PresenceEvent (section 7).
func (d *Dialect) Presence(member string, online bool) (core.Frame, bool) {
	pub, err := hex.DecodeString(member)
	if err != nil {
		return core.Frame{}, false
	}
	status := skaldpb.Status_STATUS_OFFLINE
	if online {
		status = skaldpb.Status_STATUS_ONLINE
	}
	f, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceEvent{
		PresenceEvent: &skaldpb.PresenceEvent{Pubkey: pub, Status: status},
	}})
	return f, err == nil
}

// Undelivered makes the PeerOffline for a live message (section 6.4).
func (d *Dialect) Undelivered(member string) (core.Frame, bool) {
	pub, err := hex.DecodeString(member)
	if err != nil {
		return core.Frame{}, false
	}
	f, err := encode(peerOffline(pub))
	return f, err == nil
}

// peerOffline makes the frame that tells a sender that the recipient of a live message is not connected.
func peerOffline(pub []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PeerOffline{
		PeerOffline: &skaldpb.PeerOffline{Peer: pub},
	}}
}

// presenceRequest answers with the connected members, the requester included
// (section 7).
func (d *Dialect) presenceRequest(ctx context.Context, c *core.Conn) (outcome, error) {
	if !c.Joined() {
		return d.reject(ctx, c, "a pairing connection cannot send this frame")
	}
	ok, err := d.deps.Conns.TakeMessage(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if !ok {
		return tooFast(limit.MessageRate, d.deps.Conns.MessageBudgetIn(c), errOverBudget.Error()), nil
	}
	self, err := d.deps.Members.Self(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if self == nil {
		return outcome{senderRemoved: true}, nil
	}
	members, err := d.deps.Members.List(ctx, c.Group, self.Generation)
	if err != nil {
		return outcome{}, err
	}
	list := &skaldpb.PresenceList{}
	for _, m := range members {
		if !d.deps.Members.Online(m) && m.Key != c.Member {
			continue
		}
		pub, err := hex.DecodeString(m.Key)
		if err != nil {
			continue
		}
		list.Online = append(list.Online, pub)
	}
	return outcome{answer: &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: list}}}, nil
}
