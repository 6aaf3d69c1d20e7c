package skald

import (
	"slices"
	"testing"

	"blindpost/shared/dialect/skald/skaldpb"
)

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
