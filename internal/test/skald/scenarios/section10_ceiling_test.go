package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/standalone"
)

const ceiling = 16 << 20

// withCeiling limits the size of the database, and turns the rate limits off.
func withCeiling(cfg *standalone.Config) {
	cfg.MaxDatabase = ceiling
	cfg.Limits.Relay.MessagesPerMinute = 0
	cfg.Limits.Relay.ControlPerMinute = 0
	cfg.Limits.Relay.ConnectionsPerIP = 0
}

// newcomer creates a namespace with one phone from the given address. ok is false if the relay refuses it.
func (w *world) newcomer(from string) (h *namespace, agent *peer, ok bool) {
	w.T.Helper()
	h = w.namespace()
	agent = h.agent.authenticate(dialOptions{from: from})
	if f := agent.want("AuthOk or AuthError"); f.GetAuthOk() == nil {
		if code := f.GetAuthError().GetCode(); code != "rate_limited" {
			w.T.Fatalf("a new agent got %s, want AuthOk or rate_limited", rawpeer.Describe(f))
		}
		return nil, nil, false
	}
	h.pair(agent, h.phone())
	return h, agent, true
}

// tryToPost sends a message, and reports whether it was stored.
func (p *peer) tryToPost(to *member, m rawpeer.Content) bool {
	p.w.T.Helper()
	p.post(to, m)
	p.send(rawpeer.PresenceRequest())
	f := p.want("PresenceList or Error")
	if f.GetPresenceList() != nil {
		return true
	}
	if code := f.GetError().GetCode(); code != "queue_full" {
		p.w.T.Fatalf("%s got %s, want PresenceList or queue_full", p.name, rawpeer.Describe(f))
	}
	p.want("PresenceList")
	return false
}

// fill posts large messages until one is refused.
func (h *namespace) fill(agent *peer) (stored int) {
	h.w.T.Helper()
	large := h.w.message(60_000)
	for agent.tryToPost(h.phones[0], large) {
		stored++
	}
	return stored
}

// One address cannot fill the database, however many namespaces it has. When many addresses fill
// it, the relay refuses new namespaces first, then the largest, and long-established ones last.
func TestSection10_Ceiling(t *testing.T) {
	shortform.Skip(t)
	inShortDays(t, func(t *testing.T, w *world) {
		w.Loud = true // the relay warns that the database is nearly full
		home, agent := w.namespaceWith(1)
		w.Sleep(bubble.Day + 1)
		agent.close()
		agent = home.agent.connect()
		var waiting []rawpeer.Content
		wantStored := func(when string) {
			t.Helper()
			m := w.message(1000)
			if !agent.tryToPost(home.phones[0], m) {
				t.Errorf("%s, a message of the established namespace is refused", when)
			}
			waiting = append(waiting, m)
		}

		// One address, with as many namespaces as it likes.
		stored := 0
		for range 3 {
			h, a, ok := w.newcomer("203.0.113.5")
			if !ok {
				break
			}
			stored += h.fill(a)
		}
		if held := stored * 60_000; held < ceiling/16 || held > ceiling/4 {
			t.Errorf("one address has filled %d bytes, want between 1/16 and 1/4 of the ceiling", held)
		}
		wantStored("after one new address")

		// Many addresses.
		newcomers := 0
		for ; newcomers < 100; newcomers++ {
			h, a, ok := w.newcomer(fmt.Sprint("203.0.114.", newcomers))
			if !ok {
				break
			}
			h.fill(a)
		}
		used, usable := w.Node.Database().Room()
		if newcomers < 4 || newcomers == 100 || used < usable/2 || used > usable {
			t.Errorf("%d addresses more have filled %d of %d bytes, want 4 to 99 addresses to fill between half and all", newcomers, used, usable)
		}
		token := rawpeer.Random(32)
		agent.send(rawpeer.PairingStart(token, 60))
		if f := agent.want("an error"); f.GetError().GetCode() != "rate_limited" {
			t.Errorf("PairingStart on a full disk got %s, want rate_limited", rawpeer.Describe(f))
		}
		for range 20 {
			wantStored("with many new addresses")
		}
		if info, err := os.Stat(filepath.Join(w.Cfg.DataDir, standalone.DatabaseFile)); err != nil || info.Size() > ceiling {
			t.Errorf("the file has %v bytes, %v; want at most %d", info.Size(), err, ceiling)
		}

		w.Restart()
		agent = home.agent.connect()
		wantStored("after a start")
		if _, _, ok := w.newcomer("203.0.113.5"); ok {
			t.Error("a new namespace was admitted after a restart, want it refused")
		}
		home.phones[0].connect().WantMessages(home.agent, waiting...)

		w.Sleep(8 * shortDay) // the new namespaces expire
		if _, _, ok := w.newcomer("203.0.113.5"); !ok {
			t.Error("a new namespace was refused although there is room again")
		}
	}, withCeiling)
}

// The relay has started on a nearly full disk. Its limit rises with the free space, also for a compacted file, and does not fall.
func TestSection10_TheCeilingRisesWithoutARestart(t *testing.T) {
	var allowed atomic.Int64
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		before := h.fill(agent)
		allowed.Store(150 << 20)
		w.Sleep(time.Second)
		large := w.message(60_000)
		for stored := before; stored*60_000 < ceiling+2<<20; stored++ {
			if !agent.tryToPost(h.phones[0], large) {
				t.Fatalf("message %d was refused although the limit has risen, and %d fitted before", stored+1, before)
			}
		}
		allowed.Store(0)
		w.Sleep(time.Second)
		_, err := w.operator().Compact(t.Context())
		w.must(err)
		if !agent.tryToPost(h.phones[0], large) {
			t.Error("a message was refused after the compaction, want the raised limit to stay")
		}
	}, withCeiling, func(cfg *standalone.Config) {
		cfg.Limits.Relay.MailboxCap = 1000
		cfg.RaiseMaxDatabase = allowed.Load
	})
}
