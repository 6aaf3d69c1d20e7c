package skald

import (
	"slices"
	"testing"
	"testing/synctest"

	"blindpost/shared/dialect/skald/skaldpb"
)

// deliveries.next releases buffered frames in the order in which the relay sent them. Each case lists frames as
// {number, after}. A stored message has a number, and a live (unstored) frame has 0. after is the number of the
// stored message that precedes the frame.
func TestDeliveriesInOrder(t *testing.T) {
	type delivery struct{ number, after uint64 }
	for name, c := range map[string]struct{ waiting, want []delivery }{
		"a gap holds what is behind it": {[]delivery{{0, 2}, {3, 2}, {1, 0}}, []delivery{{1, 0}}},
		"a live frame goes before a stored one with the same predecessor": {
			[]delivery{{2, 1}, {0, 1}, {1, 0}}, []delivery{{1, 0}, {0, 1}, {2, 1}},
		},
		"the predecessors of live frames have left the mailbox": {
			[]delivery{{0, 3}, {0, 2}, {0, 5}, {4, 0}}, []delivery{{0, 2}, {0, 3}, {4, 0}},
		},
	} {
		var d deliveries
		for _, w := range c.waiting {
			d.early = append(d.early, &skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{Number: w.number, After: w.after}})
		}
		var got []delivery
		for f := d.next(); f != nil; f = d.next() {
			got = append(got, delivery{f.GetDelivery().GetNumber(), f.GetDelivery().GetAfter()})
			d.last = max(d.last, f.GetDelivery().GetNumber())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: handled %v, want %v", name, got, c.want)
		}
	}
}

// A live frame without ordering information (Delivery) must not overtake a buffered live frame. The relay sends
// such frames once the mailbox is empty. It need not wait for a probe, an empty frame that only asks for an
// acknowledgement.
func TestALiveFrameWaitsBehindAHeldOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		r.misbehave(hooks{acks: true})
		agent, client := r.pair(t, nil, nil)
		client.rest()
		key := agent.Identity().PublicKey()
		presence := func(status skaldpb.Status, d *skaldpb.Delivery) *skaldpb.RelayFrame {
			event := &skaldpb.PresenceEvent{Pubkey: key[:], Status: status}
			return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceEvent{PresenceEvent: event}, Delivery: d}
		}
		out := r.peer(client.Identity().PublicKey()).out

		out <- &skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{After: 1}}
		out <- presence(skaldpb.Status_STATUS_OFFLINE, nil)
		if got := ofType[PresenceChange](client.rest()); len(got) != 1 {
			t.Errorf("behind a probe, the client got %v, want one presence change at once", got)
		}

		out <- presence(skaldpb.Status_STATUS_ONLINE, &skaldpb.Delivery{After: 1})
		out <- presence(skaldpb.Status_STATUS_OFFLINE, nil)
		out <- &skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{Number: 1}}
		want := []PresenceChange{{Peer: key, Online: true}, {Peer: key}}
		if got := ofType[PresenceChange](client.rest()); !slices.Equal(got, want) {
			t.Errorf("the client got %v, want %v", got, want)
		}
	})
}
