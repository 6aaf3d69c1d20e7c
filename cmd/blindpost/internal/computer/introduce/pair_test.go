package introduce

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

func TestAFrozenHostStopsNoOtherHostOrPhone(t *testing.T) {
	for _, moment := range []string{"while the card waits", "at the keys", "after its token"} {
		synctest.Test(t, func(t *testing.T) {
			m := newModel("nas", "pi", "web")
			m.pairHere("ann")
			m.pairHere("bob")
			var cards atomic.Int32
			m.onCard = func(string) { cards.Add(1) }
			frozen := m.host("nas")
			switch moment {
			case "while the card waits":
				frozen.freezesAt = func(request) bool { return cards.Load() > 0 }
			case "at the keys":
				frozen.freezesAt = func(r request) bool { return r.Pair != nil }
			default:
				frozen.freezesAfterToken = true
			}
			began := time.Now()
			err := m.introducer(m.hosts).pair(t.Context())
			if err == nil || !strings.Contains(err.Error(), "failed for nas;") || !slices.Contains(m.log, "nas: it does not answer") {
				t.Errorf("%s: the error is %v, after %q, want a failure for nas alone, which does not answer", moment, err, m.log)
			}
			for _, h := range m.hosts[1:] {
				if len(h.phones) != 2 || h.phones[1].pairedAt.Sub(began) > 35*time.Second {
					t.Errorf("%s: %s has %v, want two phones paired within 35s", moment, h.name, h.phones)
				}
			}
			hasWaitedLong := time.Since(began) > time.Minute
			if hasWaitedLong != frozen.freezesAfterToken || cards.Load() != 2 {
				t.Errorf("%s: pair took %v and %d cards, want 2 cards, and over a minute only if the host froze after its token", moment, time.Since(began), cards.Load())
			}
		})
	}
}

func TestASlowHostKeepsItsTimeAndGetsAFurtherCard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel("nas", "pi")
		m.pairHere("ann")
		bob := m.pairHere("bob")
		m.host("nas").pairingTime = 10 * time.Minute
		if err := m.introducer(m.hosts).pair(t.Context()); err != nil || len(m.host("nas").phones) != 2 {
			t.Fatalf("the error is %v, after %q, want both phones paired with nas", err, m.log)
		}
		if delay := m.host("pi").pairingOf(bob.Key).pairedAt.Sub(bob.PairedAt); delay > replyWait {
			t.Errorf("bob has waited %v for the other host, want at most replyWait", delay)
		}
	})
}

func TestAFrozenHostLeavesOnlyItsOwnRemovalOutstanding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel("nas", "pi")
		m.pairHere("ann")
		if err := m.introducer(m.hosts).pair(t.Context()); err != nil {
			t.Fatal(err)
		}
		m.host("nas").freezesAt = func(r request) bool { return r.Remove != nil }
		results, err := m.introducer(m.hosts).remove(t.Context(), "ann")
		if err == nil || !slices.Equal(results.Hosts, []HostResult{{"nas", "failed"}, {"pi", "removed"}}) {
			t.Errorf("the results are %v, and the error is %v, want an error, with nas failed and pi removed", results, err)
		}
		if hosts := (scenario{model: m}).outstanding("ann"); !slices.Equal(hosts, []string{"nas"}) {
			t.Errorf("the removal is outstanding on %q, want only nas", hosts)
		}
	})
}

// --replace may remove a phone that it knows only by name, but running it again must not remove a second phone of that
// name.
func TestANameAloneMatchesOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel("nas")
		nas := m.host("nas")
		nas.introduce(ipc.Introduction{IntroducerID: modelID, KeyAtIntroducer: m.pairHere("ann").Key, NameAtIntroducer: "ann", Key: m.newKey()})
		for _, wantPhones := range []int{1, 2} {
			nas.add("Android", m.newKey(), m.newKey())
			in := m.introducer(m.hosts)
			in.Replace = "Android"
			if err := in.pair(t.Context()); err != nil || len(nas.phones) != wantPhones {
				t.Fatalf("the host has %v, and the error is %v, want no error, and only the first Android removed", nas.phones, err)
			}
		}
	})
}

func TestTheEndOfALoginIsExplained(t *testing.T) {
	const banner = "Authorised users only.\n"
	for _, c := range []struct {
		status               int
		stdout, stderr, want string
	}{
		{1, "", banner + "blindpost: Command not found.\n", "blindpost was not found"},
		{1, "", "blindpost: Befehl nicht gefunden.\n", "blindpost was not found"},
		{1, "This account is currently not available.\n", banner, "the account has the shell nologin"},
		{1, "", banner, "the command exited with status 1 before blindpost started"},
		{255, "", banner + "Permission denied (publickey).\n", "Permission denied"},
		{1, greeting + "\n", "the disk is full\n", "the disk is full"},
	} {
		if err := explainEnd(c.status, c.stdout, c.stderr); !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("explainEnd(%+v) = %v, want %q", c, err, c.want)
		}
	}
}
