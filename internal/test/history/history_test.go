package history

import (
	"go/build"
	"slices"
	"strings"
	"testing"
)

func TestImportsNothingOfTheRelay(t *testing.T) {
	p, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range p.Imports {
		if strings.Contains(path, "/shared/") || strings.Contains(path, "/internal/") {
			t.Errorf("the checker imports %s, want nothing of the relay", path)
		}
	}
}

func TestShrinkKeepsWhatFails(t *testing.T) {
	p := NewPlan(1, Process, Skald)
	want := []Step{p.Steps[2], p.Steps[11]}
	got := Shrink(p, func(p Plan) bool { return slices.Contains(p.Steps, want[0]) && slices.Contains(p.Steps, want[1]) })
	if !slices.Equal(got.Steps, want) {
		t.Errorf("Shrink left %v, want %v", got.Steps, want)
	}
}

// Two phones race for one pairing token, and the first is accepted. The checker must report a violation only
// if the second is accepted too. An empty verdict means that it got no answer.
func TestTokenPairsOnePhone(t *testing.T) {
	for verdict, findings := range map[string]int{"pairing_closed": 0, "": 0, "ok": 1} {
		h := &History{Counts: map[string]int{}, last: 9}
		w := &window{n: 1, ttl: week}
		on := &socket{peer: &peer{h: h}}
		first := &session{socket: on, me: 1, window: w, verdict: "ok"}
		second := &session{socket: on, me: 2, window: w, verdict: verdict}
		linearize(h, "", "", accessState{window: 1}, []op[accessState]{{2, 4, "first", first.pair(true)}, {1, 3, "second", second.pair(verdict != "pairing_closed")}})
		if len(h.findings) != findings {
			t.Errorf("the second phone hears %q: %v, want %d findings", verdict, h.findings, findings)
		}
	}
}

// Sixty WebSocket upgrades overlap the suspension of a client, and one more follows it. The checker must
// report that last one if it was accepted (status 0), and must not time out on the many possible orders.
func TestUpgradesOfABurstAreDecided(t *testing.T) {
	for status, findings := range map[int]int{403: 0, 0: 1} {
		h := &History{Counts: map[string]int{}, last: 1000}
		c := &client{sets: []*stateChange{{state: "active", call: 1, done: 2}, {state: "suspended", call: 100, done: 101}}}
		for i := range moment(60) {
			c.upgrades = append(c.upgrades, upgrade{call: 10 + i, done: 900 - i})
		}
		c.upgrades = append(c.upgrades, upgrade{call: 200, done: 201, status: status})
		(&knockWorkload{h: h, clients: []*client{c}}).check()
		if len(h.findings) != findings || h.Counts[Undecided] > 0 {
			t.Errorf("status %d: %v, %v, want %d findings and nothing undecided", status, h.findings, h.Counts, findings)
		}
	}
}
