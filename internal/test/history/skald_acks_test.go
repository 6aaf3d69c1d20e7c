package history

import (
	"slices"
	"testing"
)

// After pairing again, a simulated phone must not resend messages that it sent before, because the relay would
// no longer recognise them as copies. Here phone 1 pairs again at second 20.
func TestPhoneDropsWhatItSentBeforeItPairedAgain(t *testing.T) {
	n := byHand()
	on := n.connected(1, 1)
	before := n.sent(on, 10)
	unsent := n.sent(on, 11)
	n.connected(1, 20).window = &window{}
	after := n.sent(on, 30)
	before.sends = 1
	after.sends = 1
	a := &app{n: n, me: 1, held: []*letter{before, unsent, after}}
	a.dropAfterPairing()
	if !slices.Equal(a.held, []*letter{unsent, after}) {
		t.Errorf("the phone holds %v, want only the unsent letter and the one sent after the pairing", a.held)
	}
}
