package scenarios

import (
	"bufio"
	"fmt"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/metrics"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
)

// After a crash everybody counts as offline, so each reconnect causes ONLINE.
func TestCrash_StaleConnections(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		a := h.phones[0]
		b := h.phones[1]
		a.connect()
		b.connect()
		agent.wantOnlineSet(t, h.agent, a, b)
		w.Crash()
		w.Open()

		agent = h.agent.connect()
		agent.wantOnlineSet(t, h.agent)
		live := w.message(10)
		live.Live = true
		agent.post(a, live)
		agent.WantPeerOffline(a)
		w.Pushes.Take()
		stored := w.message(10)
		agent.post(a, stored)
		if got := w.Pushes.Take(); len(got) != 1 || got[0].Token != a.Token {
			t.Errorf("%d pushes, want one", len(got))
		}

		p := a.connect()
		agent.WantOnline(a)
		p.WantMessages(h.agent, stored)
		q := b.connect()
		agent.WantOnline(b)
		p.WantOnline(b)
		q.wantNothing()
		agent.wantOnlineSet(t, h.agent, a, b)
		w.Sleep(time.Hour)
		agent.wantNothing()
		p.wantNothing()
		q.close()
		agent.WantOffline(b)
		p.WantOffline(b)
	})
}

func (p *peer) wantOnlineSet(t *testing.T, want ...*member) {
	t.Helper()
	for p.next() != nil { // whatever came before
	}
	online := p.whoIsOnline()
	if len(online) != len(want) {
		t.Errorf("%d are online, want %d", len(online), len(want))
	}
	for _, m := range want {
		if !online[string(m.Pub)] {
			t.Errorf("%s is not online", m.Name)
		}
	}
}

// After a crash each phone with something in its mailbox is woken once more, as
// its push may have been lost; after a clean shutdown nobody is.
func TestCrash_WakesOnceMore(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(4)
		waiting := h.phones[0]
		busy := h.phones[1]
		// h.phones[2] has an empty mailbox, so it must not be woken.
		connected := h.phones[3]
		noToken := h.phone()
		noToken.Token = "" // it has never given one
		h.pair(agent, noToken)
		for _, m := range []*member{waiting, busy, noToken} {
			for _, p := range w.messages(3, 10) {
				agent.post(m, p)
			}
		}
		b := busy.connect(dialOptions{mode: unresponsive}) // it receives them, but confirms nothing
		p := connected.connect()
		agent.post(connected, w.message(10)) // confirmed
		b.want("a message")
		p.want("a message")
		w.Pushes.Take()

		wakes := func() map[string]int {
			got := map[string]int{}
			for _, s := range w.Pushes.Take() {
				got[s.Token]++
			}
			return got
		}
		for range 2 { // a process that crashes before it has done anything changes nothing
			w.Crash()
			if got := wakes(); len(got) != 0 {
				t.Errorf("got %d pushes after the crash, want none before the restart", len(got))
			}
			w.Open()
			if got := wakes(); len(got) != 2 || got[waiting.Token] != 1 || got[busy.Token] != 1 {
				t.Errorf("%d phones were woken, want the two with messages, once each", len(got))
			}
			w.Sleep(time.Hour)
			if got := wakes(); len(got) != 0 {
				t.Errorf("%d phones were woken later, want none", len(got))
			}
		}
		w.Restart()
		w.Sleep(time.Hour)
		if got := wakes(); got[waiting.Token] != 0 || got[noToken.Token] != 0 {
			t.Error("a phone was woken after a clean shutdown")
		}
		waiting.connect().want("a message")
		busy.connect().want("a message")
		w.Crash()
		w.Open()
		if got := wakes(); len(got) != 0 {
			t.Errorf("%d phones were woken though nothing waits for them", len(got))
		}
	})
}

// What a phone has not confirmed when the relay crashes it gets again, what it
// has confirmed it does not; in order, and with what came later.
func TestCrash_InTheMiddleOfADrain(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		ms := w.messages(50, 60_000)
		for _, m := range ms {
			agent.post(h.phones[0], m)
		}
		phone := h.phones[0].connect(dialOptions{pace: pace{64 << 10, time.Second}})
		agent.WantOnline(h.phones[0])
		w.Sleep(25 * time.Second)
		live := w.message(10)
		live.Live = true
		agent.post(h.phones[0], live) // it is queued behind the mailbox, and lost in the crash
		m := w.message(10)
		agent.post(h.phones[0], m)
		ms = append(ms, m)
		w.Crash()
		<-phone.done
		seen := 0
		for a := phone.next(); a != nil; a = phone.next() {
			if find(ms, a.frame.GetMessage().GetCiphertext()) != seen {
				t.Fatalf("delivery %d is message %d, want the order of sending", seen, find(ms, a.frame.GetMessage().GetCiphertext()))
			}
			seen++
		}
		if seen == 0 || seen == len(ms) {
			t.Fatalf("the phone got %d messages before the crash, want some but not all", seen)
		}

		w.Open()
		phone = h.phones[0].connect()
		first := find(ms, phone.want("a message").GetMessage().GetCiphertext())
		if first <= 0 || first > seen {
			t.Errorf("the first message after the crash is number %d, %d were seen; want neither a gap nor a restart from 0", first, seen)
		}
		phone.WantMessages(h.agent, ms[first+1:]...)
		phone.wantNothing()
		if n := w.mailboxLen(h.phones[0]); n != 0 {
			t.Errorf("%d entries are left in the mailbox, want none", n)
		}
	})
}

// mailboxLen counts what is in the mailbox of a member.
func (w *world) mailboxLen(m *member) int {
	w.T.Helper()
	member, err := w.Node.Relay.Members.Get(w.T.Context(), "skald/"+m.h.ns.Hex(), m.id())
	if err != nil || member == nil {
		w.T.Fatalf("GetMember found no member: %v", err)
	}
	items, err := table.QueryAll(w.T.Context(), w.Node.Database(), table.Query{Partition: "l/" + member.MailboxID})
	if err != nil {
		w.T.Fatal(err)
	}
	return len(items)
}

// The gauge of waiting messages starts with what is there, and goes on from it.
func TestCrash_MailboxGauge(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		check := func(want float64) {
			t.Helper()
			w.Settle()
			if got := gauge(t, w.Metrics(), "blindpost_mailbox_messages"); got != want {
				t.Errorf("the gauge says %v, want %v", got, want)
			}
		}
		start := func() {
			w.Open()
		}
		check(0)
		h, agent := w.namespaceWith(2)
		for _, m := range w.messages(5, 10) {
			agent.post(h.phones[0], m)
		}
		for _, m := range w.messages(3, 10) {
			agent.post(h.phones[1], m)
		}
		check(8)
		w.Crash()
		start()
		check(8)
		h.phones[0].connect()
		check(3)
		w.Shutdown(0)
		start()
		check(3)
		agent = h.agent.connect()
		h.phones = h.phones[:1]
		h.authorize(agent) // the other one is revoked
		check(0)
		agent.post(h.phones[0], w.message(10))
		check(1)
		w.Crash()
		start()
		check(1)
		h.phones[0].connect()
		check(0)
	})
}

func gauge(t *testing.T, m *metrics.Metrics, name string) float64 {
	t.Helper()
	rec := httptest.NewRecorder()
	m.Handler().ServeHTTP(rec, httptest.NewRequest("GET", "/metrics", nil))
	for lines := bufio.NewScanner(rec.Body); lines.Scan(); {
		if v, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			f, err := strconv.ParseFloat(v, 64)
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
	}
	t.Fatalf("the metrics lack %s", name)
	return 0
}

// runningKey is the key of the marker item that a running relay keeps in its database.
var runningKey = table.Key{Partition: "process", Sort: "running"}

// The marker exists while the relay runs and after a crash, but not after a clean shutdown.
func TestCrash_RunningItem(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		running := func(want bool) {
			t.Helper()
			_, err := w.Node.Database().Get(t.Context(), runningKey)
			if got := err == nil; got != want {
				t.Errorf("running is %v, want %v", got, want)
			}
		}
		complains := func(want bool) {
			t.Helper()
			if got := strings.Contains(string(w.Log.Bytes()), "did not shut down cleanly"); got != want {
				t.Errorf("the log warns of an unclean shutdown: %v, want %v", got, want)
			}
		}
		running(true)
		w.Restart()
		running(true)
		complains(false)

		// A second process on the same file does no harm.
		if _, err := standalone.Open(w.Cfg); err == nil {
			t.Fatal("a second Open of the same data directory succeeded, want an error")
		}
		running(true)
		w.Shutdown(0)
		if keys := w.Stored(); len(keys) != 0 {
			t.Errorf("%d items are left after a clean shutdown, want none", len(keys))
		}
		w.Open()
		complains(false)
		w.Crash()
		if keys := w.Stored(); len(keys) != 1 || keys[0] != runningKey.Partition+" "+runningKey.Sort {
			t.Errorf("%d items are left, want the one that says running", len(keys))
		}
		w.Open()
		complains(true)
		running(true)
	})
}

// A crash neither makes a namespace live for ever nor shortens its life: the time
// without a connection begins with the crash.
func TestCrash_NamespaceStillExpires(t *testing.T) {
	for _, c := range []struct {
		at   time.Duration
		want bool
	}{{7*bubble.Day - time.Second, true}, {7*bubble.Day + 2*time.Minute, false}} {
		t.Run(fmt.Sprint(c.at), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(1)
				h.phones[0].connect()
				agent.WantOnline(h.phones[0])
				w.Sleep(time.Hour)
				w.Crash()
				w.Open()
				w.Sleep(c.at)
				if c.want {
					h.phones[0].connect()
				} else {
					h.phones[0].authenticate().wantRefusal("not_found")
				}
			})
		})
	}
}
