package skald

import (
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// idleLink returns a link with acknowledged delivery and no connection. The test takes the frames from its sender.
func idleLink(t *testing.T, isText bool) *link {
	m := &member{cfg: Config{}.withDefaults()}
	l := newLink(t.Context(), m, &wire{}, &eventQueue{})
	l.w.text.Store(isText)
	l.sender = newSender(l)
	m.link = l
	return l
}

func hold(t *testing.T, l *link, to PublicKey) {
	t.Helper()
	if err := l.m.outbox.add(newOutgoing(to, Sealed{}, false, nil), rand.Reader); err != nil {
		t.Fatal(err)
	}
}

func wantEntries(t *testing.T, l *link, when string, want int) {
	t.Helper()
	synctest.Wait()
	if got := len(l.sender.nextFrame(time.Now()).GetEnvelope().GetEntries()); got != want {
		t.Errorf("%s: the next envelope has %d entries, want %d", when, got, want)
	}
}

func declare(l *link) {
	l.sender.ask(&request{want: replyAuthorizeOk}, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{}}})
}

func TestTheListOfPhonesSharesAnEnvelopeWithWaitingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := idleLink(t, true)
		l.m.hasInbox = true
		l.gatherFirst()
		declare(l)
		wantEntries(t, l, "after the handshake", 0)
		time.Sleep(4 * gatherLimit)
		wantEntries(t, l, "after a slow save", 0)
		done := l.gather()
		hold(t, l, PublicKey{1})
		wantEntries(t, l, "after the first message", 0)
		hold(t, l, PublicKey{2})
		done()
		wantEntries(t, l, "after the second message", 0)
		l.m.endFirstGather()
		wantEntries(t, l, "at the end", 3)
	})
}

func TestTheListOfPhonesLeavesAtOnce(t *testing.T) {
	for name, tt := range map[string]struct{ isText, hasInbox bool }{
		"without an inbox":       {isText: true},
		"on a binary connection": {hasInbox: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := idleLink(t, tt.isText)
			l.m.hasInbox = tt.hasInbox
			l.gatherFirst()
			declare(l)
			wantEntries(t, l, name, 1)
			l.m.endFirstGather()
		})
	}
}

// The second message of a step waits for a slow disk, or for room in its phone's outbox.
func TestAnEnvelopeDoesNotWaitForALateMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := idleLink(t, true)
		done := l.gather()
		hold(t, l, PublicKey{1})
		<-l.sender.wake
		began := time.Now()
		<-l.sender.wake
		if waited := time.Since(began); waited > 50*time.Millisecond {
			t.Errorf("the sender was woken after %v, want at most 50ms", waited)
		}
		wantEntries(t, l, "after the limit", 1)

		// The late end of that step must not end the next one.
		l.sender.flights = nil
		defer l.gather()()
		done()
		hold(t, l, PublicKey{2})
		wantEntries(t, l, "during the next step", 0)
	})
}
