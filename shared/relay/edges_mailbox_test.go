package relay_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// These tests cover edge cases of mailboxes. Actor 0 is the agent and 1 the phone. A lane is a member's queue,
// and a drain (the job "pump") posts its backlog. A note records a post until later activity of the peer, a
// sign of life, confirms it. A fence makes a recipient refuse frames from a sender's older connections. The
// short attribute names are explained in mailbox/attributes.go.

// stall makes a post fail, so that the phone is draining until the jobs run.
func (h *pairedRelay) stall() {
	h.front.before = failNextPost(h.phone.id)
	h.sendStored(h.agent, 1, "stalled")
}

func (h *pairedRelay) boxes() *mailbox.Mailbox { return h.operator().(*skald.Dialect).Mailbox }

// unconfirmedMarks are the marks that wait for a sign of life of a connection, in base 36 and sorted.
func (h *pairedRelay) unconfirmedMarks(l *testConn) (marks []string) {
	h.conn(l).EachKept("u.", func(_ string, v table.Value) { marks = append(marks, strings.Fields(v.Str())[1:]...) })
	slices.Sort(marks)
	return marks
}

// ownPostRecordedNow reports whether a post to a connection was noted at this moment.
func (h *pairedRelay) ownPostRecordedNow(l *testConn) bool {
	return h.conn(l).Kept("tl").Num() == h.now.UnixMilli()
}

func (h *pairedRelay) conn(l *testConn) *relay.Conn { return okOf(h.r.LoadConn(h.ctx, l.id)) }

func (h *pairedRelay) set(k table.Key, attr string, v table.Value) {
	okOf(h.table.Write(h.ctx, table.Op{Action: table.Update, Key: k, Set: table.Attrs{attr: v}}))
}

// jobsOf are the kinds of the jobs that do sends.
func (h *pairedRelay) jobsOf(do func() error) string {
	h.jobs = nil
	h.handled("the call", do())
	var kinds []string
	for _, j := range h.jobs {
		kinds = append(kinds, j.Kind)
	}
	return strings.Join(kinds, " ")
}

// sendOfSize sends a frame of the given size from the agent to the phone, directly through the mailbox.
func (h *pairedRelay) sendOfSize(class relay.Class, size int) relay.Result {
	return okOf(h.boxes().Send(h.ctx, &mailbox.Letter{Sender: h.conn(h.agent), To: keyOf(1), Class: class, Frame: relay.Frame{Data: make([]byte, size), Text: true}}))
}

// At most 64 live frames wait behind a backlog. One above 64 KiB is accepted only while fewer than 8 wait, and
// none may exceed two items of 390 KiB. Each case sends tries frames, of which taken must be queued.
func TestLiveFramesThatWaitAreBounded(t *testing.T) {
	h := newPairedRelay(t)
	h.stall()
	const large, part = 64 << 10, 390 << 10
	for _, x := range []struct{ size, tries, taken int }{{2*part + 1, 1, 0}, {2 * part, 1, 1}, {part, 1, 1}, {large + 1, 7, 6}, {large, 1, 1}, {1, 56, 55}} {
		for i := range x.tries {
			want(t, fmt.Sprint("frame ", i, " of ", x.size), h.sendOfSize(relay.ClassLive, x.size) == relay.Queued, i < x.taken)
		}
	}
	items := okOf(h.table.Everything(h.ctx, "l/"+h.member(t, 1).Lane))
	want(t, "items", len(items), 1+64+1)
	want(t, "a text frame", items[1].Attrs["t"].Num(), 1)
	okOf(h.table.Write(h.ctx, table.Op{Action: table.Delete, Key: items[1].Key})) // a first half has expired
	want(t, "dropped", okOf(h.boxes().Drop(h.ctx, h.member(t, 1))), 1)
}

func TestFenceNeverFalls(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(0)
	fence := "f." + h.member(t, 0).Lane
	h.raceBefore(writes(memberItem(1)), func() error {
		h.connectAs(0)
		h.set(memberItem(1), fence, table.Number(2)) // as its live frame does, which leaves the tail alone
		return nil
	})
	want(t, "the frame of the old connection", h.sendOfSize(relay.ClassStored, 1), relay.Stale)
}

func TestNoLetterCrossesIncarnations(t *testing.T) {
	h := newPairedRelay(t)
	old := h.conn(h.phone)
	generation := h.member(t, 1).Generation
	h.set(memberItem(1), "gen", table.String("earlier"))
	want(t, "to another generation", h.sendOfSize(relay.ClassStored, 1), relay.NotFound)
	h.set(memberItem(1), "gen", table.String(generation))
	h.frame(h.agent, marshal(authorize()), false)
	want(t, "a removed member", okOf(h.r.Self(h.ctx, old)), nil)
	want(t, "its jobs", h.jobsOf(func() error {
		h.handled("a notice", h.boxes().NotifyMember(h.ctx, group, keyOf(1), relay.Frame{}))
		h.handled("a drain", h.boxes().Drain(h.ctx, old))
		return h.boxes().LookForSign(h.ctx, old, 0)
	}), "")
	h.pairs(h.agent, 1)
	want(t, "its next incarnation", okOf(h.r.Self(h.ctx, old)), nil)
	for _, to := range []string{keyOf(0), "nobody"} {
		want(t, "its letter", errOf(h.boxes().Send(h.ctx, &mailbox.Letter{Sender: old, To: to})), mailbox.ErrRemoved)
	}
}

func TestLiveFrameToAnEmptyMailboxWritesNothing(t *testing.T) {
	h := newPairedRelay(t) // its agent has confirmed two notices
	h.sendLive(h.phone, 0, "raises the fence")
	h.now = h.now.Add(20 * time.Second)
	_, writes := h.countSteps()
	h.sendLive(h.phone, 0, "live")
	want(t, "writes", *writes, 0)
}

// A live frame behind a stored one may look like a sign of life. A drain of stored frames notes those only.
func TestDrainNotesPostsThatNoNoteCovers(t *testing.T) {
	for before, noted := range map[string]bool{"nothing": false, "live": true, "posted": true} {
		h := newPairedRelay(t)
		if before == "posted" {
			h.sendStored(h.agent, 1, "posted")
		}
		h.stall()
		if before == "live" {
			h.sendLive(h.agent, 1, "live")
		}
		h.now = h.now.Add(20 * time.Second)
		want(t, "jobs of the drain", strings.Contains(h.jobsOf(h.job("pump")), "pump"), false)
		want(t, before, h.ownPostRecordedNow(h.phone), noted)
	}
}

func TestDrainNotesEachStoredFrame(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(2)
	want(t, "marks", h.unconfirmedMarks(h.connectAs(1)), []string{"1", "2"})
}

func TestDrainReportsALostConnectionOnce(t *testing.T) {
	h := newPairedRelay(t)
	h.stall()
	h.phone.closed = true
	want(t, "jobs", h.jobsOf(h.job("pump")), "gone")
}

func TestDrainThatAlwaysFailsClosesItsConnection(t *testing.T) {
	h := newPairedRelay(t)
	h.stall()
	h.front.before = func(gateway.Conn) error { return errTrouble }
	drain := h.job("pump")
	for attempt := 1; attempt <= 5; attempt++ {
		want(t, fmt.Sprint("ended and closed at ", attempt), []bool{drain() == nil, h.phone.closed}, []bool{attempt == 5, attempt == 5})
	}
	h.log.Reset()
}

func TestSweeperLeavesALivingHandlerAlone(t *testing.T) {
	h := newPairedRelay(t)
	find := func() error { return h.boxes().FindUnposted(h.ctx, h.member(t, 1)) }
	h.stall()
	want(t, "a young drain", h.jobsOf(find), "")
	h.handled("the drain", h.boxes().Drain(h.ctx, h.conn(h.phone)))
	h.handled("a lost note", h.r.DropKept(h.ctx, h.conn(h.phone), []string{"u.1"}))
	h.now = h.now.Add(6 * time.Minute)
	h.front.before = oncePost(func() { want(t, "a drained frame and a young one", h.jobsOf(find), "") })
	h.sendStored(h.agent, 1, "young")
	m := h.member(t, 1)
	h.disconnect(h.phone)
	h.handled("an ended connection", h.boxes().FindUnposted(h.ctx, m))
}

type lastPush struct{ push.Notification }

func (p *lastPush) Send(_ context.Context, n push.Notification) error { p.Notification = n; return nil }

func TestPushLivesNoLongerThanItsMessage(t *testing.T) {
	for _, ttl := range []time.Duration{time.Minute, 24 * time.Hour} {
		var p lastPush
		h := newPairedRelay(t, func(o *relay.Options) {
			o.Pusher = &p
			o.Limits.MessageTTL = time.Hour
		})
		h.takePhoneOffline(1)
		h.limit(func(l *relay.Limits) { l.MessageTTL = ttl })
		h.runJobs()
		want(t, "its life", p.TTL.Truncate(time.Second), min(ttl, time.Hour))
		want(t, "the time of the token", p.TokenAt.Equal(h.start), true)
	}
}

func TestQuotaReadsOnlyWhatIsNewInALane(t *testing.T) {
	h := newPairedRelay(t, quota("stored-bytes=100000"))
	queries := 0
	h.sendStored(h.phone, 0, "waits")
	h.takePhoneOffline(1)
	lane := "l/" + h.member(t, 0).Lane
	h.onceBefore(func(s relay.Step) bool { return s.Key.Partition == lane }, func() error { queries++; return nil })
	h.sendStored(h.agent, 1, "more")
	want(t, "reads of a lane that has not grown", queries, 0)
}

func TestDrainWatchesAPhoneForAnAnswer(t *testing.T) {
	h := localPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	want(t, "watches without the setting", h.checks(h.phone), 0)
	h.limit(func(l *relay.Limits) { l.Silence = time.Second })
	h.refusedJobKind = "silent"
	h.sendStored(h.agent, 1, "two")
	h.refusedJobKind = ""
	h.sendStored(h.agent, 1, "three")
	want(t, "watches after a failure of the queue", h.checks(h.phone), 1)
	want(t, "watches after a drain", h.checks(h.connectAs(1)), 1)
}

func TestDrainRecountsWhatIsWrong(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(0)
	h.set(memberItem(1), "n", table.Number(1)) // as when both have expired
	h.set(memberItem(1), "tn", table.Number(1))
	h.phone = h.connectAs(1)
	h.inspect()
	h.stall()
	h.sendLive(h.agent, 1, "live")
	h.set(memberItem(1), "tn", table.Number(0)) // as when the clock was set back after a recount
	h.runJobs()
	wantReceived(t, h.phone, "stalled", "live")
}

func TestRefusalWithdrawsNoEarlierMessage(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.phone, 0, "accepted")
	h.frame(h.agent, marshal(authorize()), false)
	want(t, "the id of its last frame", h.member(t, 0).Kept("i."+h.conn(h.phone).Lane()).Kind(), 0)
	frame := okOf(h.table.Everything(h.ctx, "l/"))[0].Attrs["f"].Raw()
	// Without the id of an event, no earlier run has stored this letter.
	h.boxes().Send(h.ctx, &mailbox.Letter{Sender: h.conn(h.phone), To: keyOf(0), Frame: relay.Frame{Data: frame}})
	want(t, "messages", h.mailboxLen(t, 0), 1)
}
