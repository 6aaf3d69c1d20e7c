package scenarios

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
)

// After everybody has left, only a namespace's members, its root and its entry for the sweeper stay
// stored, until it expires. Nothing stays of its connections, messages and rate limits.
func TestSection11_WhatStaysOfAHousehold(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		for range 20 { // stored, and taken with the next connection
			agent.post(h.phones[0], w.message(100))
		}
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		for range 20 {
			if f := phone.want("a message"); f.GetMessage() == nil {
				t.Fatalf("the phone gets %s, want a message", rawpeer.Describe(f))
			}
		}
		w.Settle()
		phone.close()
		agent.close()
		w.Settle()
		w.Sleep(11 * time.Minute) // the longest life of a pairing window, the minute of a limit, and a sweep
		if n := w.Node.Memory().Len(); n != 0 {
			t.Errorf("%d items are in memory, want none", n)
		}
		want := []string{"due", "g/skald/NS m/AGENT", "g/skald/NS m/PHONE", "g/skald/NS x/root"}
		for _, after := range []time.Duration{0, 3 * bubble.Day, 3 * bubble.Day} {
			w.Sleep(after)
			w.Shutdown(0)
			var kinds []string
			for _, key := range w.Stored() {
				for name, id := range map[string]string{"AGENT": hex.EncodeToString(h.agent.Pub), "PHONE": hex.EncodeToString(h.phones[0].Pub), "NS": h.ns.Hex()} {
					key = strings.ReplaceAll(key, id, name)
				}
				if strings.HasPrefix(key, "due ") {
					key = "due"
				}
				kinds = append(kinds, key)
			}
			slices.Sort(kinds)
			if !slices.Equal(kinds, want) {
				t.Errorf("the stored keys are %q, want %q", kinds, want)
			}
			w.Open()
		}
		w.Sleep(bubble.Day + 2*time.Minute)
		w.Shutdown(0)
		if got := w.Stored(); len(got) != 0 {
			t.Errorf("%q is left after a week, want nothing", got)
		}
	})
}
