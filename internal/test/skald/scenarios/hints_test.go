package scenarios

import (
	"bytes"
	"encoding/base64"
	"strconv"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
	"blindpost/shared/standalone"
)

// hint sets a delivery hint on an envelope entry. In a full mailbox, an expendable message makes room for a
// newer expendable one, a transient message for any newer one, and a message with a topic for a newer one of
// that topic. quiet suppresses the push, and ttl limits how long it is tried. A message "rings" when it is
// pushed.
type hint func(*skaldpb.Entry)

func expendable(e *skaldpb.Entry) { e.Expendable = true }
func transient(e *skaldpb.Entry) {
	e.Expendable = true
	e.Transient = true
}
func quiet(e *skaldpb.Entry)  { e.Urgency = skaldpb.Urgency_URGENCY_NONE }
func ttl(seconds uint32) hint { return func(e *skaldpb.Entry) { e.TtlSeconds = seconds } }
func topic(n uint64) hint     { return func(e *skaldpb.Entry) { e.Topic = n } }

// store sends one stored message, which has to be accepted.
func (a *ackingPeer) store(to *member, hints ...hint) rawpeer.Content {
	a.w.T.Helper()
	m := a.w.message(200)
	e := stored(to, m, a.envelopes+1, 0)
	for _, h := range hints {
		h(e)
	}
	a.exchange(a.wrap(e), "ok")
	return m
}

// wantRung expects exactly one push for each message, with its ciphertext.
func (w *world) wantRung(ms ...rawpeer.Content) []bubble.SentPush {
	w.T.Helper()
	got := w.Pushes.Take()
	for i, m := range ms {
		n := 0
		text := []byte(base64.StdEncoding.EncodeToString(m.Ciphertext))
		for _, p := range got {
			if bytes.Contains(p.Payload, text) {
				n++
			}
		}
		if n != 1 {
			w.T.Fatalf("message %d of %d is in %d of %d pushes, want exactly one", i+1, len(ms), n, len(got))
		}
	}
	if len(got) != len(ms) {
		w.T.Fatalf("%d pushes for %d messages, want one each", len(got), len(ms))
	}
	return got
}

func mailboxOf(n int64) func(*standalone.Config) {
	return func(c *standalone.Config) { c.Limits.Relay.MailboxCap = n }
}

func TestEachOfManyRequestsRingsAtOnce(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		failed := agent.store(phone, expendable)
		w.wantRung(failed)
		for range 300 {
			if got := w.wantRung(agent.store(phone, transient, ttl(60))); got[0].TTL != time.Minute {
				t.Fatalf("the push has the TTL %v, want 1m", got[0].TTL)
			}
			w.Sleep(2 * time.Second)
		}
		phone.connect().WantMessages(h.agent, failed)
	})
}

// Each message of the burst evicts the one before, mostly before its push has gone out.
func TestAnEvictedMessageStillRings(t *testing.T) {
	for name, silent := range map[string]bool{"offline": false, "silent": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				w.Loud = true
				h, agent := w.ackingNamespace(1)
				phone := h.phones[0]
				ms := w.messages(48, 200)
				if silent {
					phone.connectAcking()
				}
				var entries []*skaldpb.Entry
				var results []string
				for i, m := range ms {
					e := stored(phone, m, uint64(i+1), uint64(i))
					transient(e)
					entries = append(entries, e)
					results = append(results, "ok")
				}
				w.Pushes.Answer(func(push.Notification) error { return bubble.ErrProvider })
				agent.exchange(agent.wrap(entries...), results...)
				w.Pushes.Take()
				w.Pushes.Answer(nil)
				w.Sleep(11 * time.Second)
				w.wantRung(ms...)
			}, mailboxOf(2))
		})
	}
}

func TestEachUnacknowledgedMessageRingsOnce(t *testing.T) {
	for name, then := range map[string]func(*testing.T, *world, *member, *ackingPeer){
		"it stays silent": func(_ *testing.T, w *world, _ *member, _ *ackingPeer) { w.Sleep(10 * time.Second) },
		"it leaves":       func(_ *testing.T, _ *world, _ *member, p *ackingPeer) { p.close() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.ackingNamespace(1)
				phone := h.phones[0]
				old := agent.store(phone)
				w.wantRung(old)
				p := phone.connectAcking()
				p.ack(p.wantDeliveries(0, old))
				ms := []rawpeer.Content{agent.store(phone), agent.store(phone, ttl(60)), agent.store(phone, transient)}
				agent.store(phone, quiet)
				w.wantRung()
				then(t, w, phone, p)
				w.wantRung(ms...)
				w.wantRung(agent.store(phone, ttl(60))) // without another wait
				w.Sleep(time.Minute)
				p.close()
				w.Sleep(time.Minute)
				w.wantRung()
			})
		})
	}
}

func TestAReplacedConnectionLosesNoPush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		phone.connectAcking()
		first := agent.store(phone)
		second := agent.store(phone)
		w.Sleep(5 * time.Second)
		phone.connectAcking()
		w.Sleep(5 * time.Second)
		w.wantRung(first, second)
	})
}

func TestAMessageBehindAStalledBacklogRings(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		for range 130 {
			agent.store(h.phones[0], quiet)
		}
		h.phones[0].connectAcking()
		m := agent.store(h.phones[0], ttl(60))
		w.Sleep(10 * time.Second)
		w.wantRung(m)
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}

func TestAQuietMessageNeverRings(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		ours := h.phones[0]
		published := h.phones[1]
		agent.store(ours, quiet)
		agent.store(published, quiet)
		p := ours.connectAcking()
		published.connect(dialOptions{mode: unresponsive})
		agent.store(ours, quiet)
		agent.store(published, quiet)
		w.Sleep(time.Minute)
		p.close()
		w.Sleep(time.Hour)
		w.Crash()
		w.Open()
		w.Sleep(time.Hour)
		w.wantRung()
	})
}

// A published app confirms by its pongs, and has lost its network. It rings for the ordinary message, and the end of its
// connection must not ring again for the quiet one behind that.
func TestAQuietMessageDoesNotRepeatThePushOfASilentPhone(t *testing.T) {
	for name, pause := range map[string]time.Duration{"before the push": 0, "after the push": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.ackingNamespace(1)
				phone := h.phones[0]
				phone.connect(dialOptions{mode: unresponsive})
				agent.store(phone, quiet)
				ordinary := agent.store(phone)
				w.Sleep(pause)
				agent.store(phone, quiet)
				w.Sleep(time.Hour)
				w.wantRung(ordinary)
			})
		})
	}
}

func TestRetriesKeepTheContentAndEndWithTheTTL(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		old := agent.store(phone, func(e *skaldpb.Entry) { e.Urgency = skaldpb.Urgency_URGENCY_LOW })
		if got := w.wantRung(old); !got[0].LowUrgency {
			t.Error("the push is urgent, want low urgency")
		}
		w.Pushes.Answer(func(push.Notification) error { return bubble.ErrProvider })
		short := agent.store(phone, ttl(20))
		long := agent.store(phone, ttl(120))
		w.Sleep(40 * time.Second)
		w.Pushes.Take()
		w.Pushes.Answer(nil)
		w.Sleep(12 * time.Second)
		if got := w.wantRung(long); got[0].TTL > 80*time.Second || got[0].LowUrgency {
			t.Errorf("the retried push has the TTL %v and low urgency %t, want at most 80s and false", got[0].TTL, got[0].LowUrgency)
		}
		w.Sleep(time.Hour)
		w.wantRung()
		phone.connect().WantMessages(h.agent, old, short, long)
	})
}

func TestWhatLeavesAFullMailboxFirst(t *testing.T) {
	// held lists the hints of the messages in the full mailbox, oldest first. leaving has their indexes in the
	// order of eviction.
	held := [][]hint{
		{ttl(1)}, {expendable}, {transient}, {transient}, {expendable, topic(1 << 63)}, {expendable, ttl(1)}, {expendable, topic(1 << 63)},
	}
	leaving := []int{5, 4, 2, 3, 1, 6}
	for n := 1; n <= len(leaving); n++ {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.ackingNamespace(1)
				var ms, want []rawpeer.Content
				for _, hints := range held {
					ms = append(ms, agent.store(h.phones[0], hints...))
				}
				w.Sleep(time.Second)
				for _, i := range leaving[:n] {
					ms[i] = rawpeer.Content{}
					ms = append(ms, agent.store(h.phones[0], expendable))
				}
				for _, m := range ms {
					if m.Ciphertext != nil {
						want = append(want, m)
					}
				}
				h.phones[0].connect().WantMessages(h.agent, want...)
				w.WantAgrees()
			}, mailboxOf(int64(len(held))))
		})
	}
}

func TestANewMessageReplacesItsTopicInAFullMailbox(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		kept := agent.store(phone, expendable)
		agent.store(phone, topic(7))
		newer := agent.store(phone, topic(7))
		agent.exchange(agent.wrap(stored(phone, w.message(20), 100, 0)), "queue_full")
		phone.connect().WantMessages(h.agent, kept, newer)
	}, mailboxOf(2))
}
