package relay_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// These tests cover edge cases of members and groups. Actor 0 is the agent and 1 the phone. A sign of life is
// activity of a peer that confirms earlier posts, and a look (the job "silent") checks for it. The short
// attribute names are explained in attributes.go of packages core and mailbox.

// Each pair holds the minutes that pass before a call of Beat, and the total number of writes expected after
// it.
func TestBeatIsWrittenEveryFiveMinutes(t *testing.T) {
	s := begin(t)
	_, writes := s.countSteps()
	for _, x := range [][2]int{{0, 1}, {0, 1}, {4, 1}, {1, 2}, {15, 3}} {
		s.later(time.Duration(x[0]) * time.Minute)
		s.handled("a beat", s.r.Beat(t.Context()))
		want(t, "writes", *writes, x[1])
	}
	absent, _, _ := s.r.Absent(t.Context(), s.start, 20*time.Minute)
	want(t, "a gap of 15 minutes is no absence of the relay", absent && s.log.Len() == 0, true)
}

func TestJoinChangesAllOrNothing(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(0)
	stale := h.member(t, 1)
	c := h.conn(h.connect())
	okOf(h.r.Join(h.ctx, c, relay.Joining{Member: stale, Change: relay.MemberChange{Token: new("new")}}))
	m := h.member(t, 1)
	want(t, "the member", []any{m.Token, m.Kept("came").Num()}, []any{"new", m.Epoch})
	late := h.connect()
	want(t, "a stale join", errors.Is(errOf(h.r.Join(h.ctx, h.conn(late), relay.Joining{Member: stale})), table.ErrCondition), true)
	want(t, "its record has joined", h.conn(late).Joined(), false)
	it, _ := h.item(t, connItem(late))
	want(t, "its record stays for ever", it.Expires.IsZero(), false)
	want(t, "a join whose epoch another has taken", errOf(h.r.Join(h.ctx, &relay.Conn{ID: late.id, Epoch: m.Epoch}, relay.Joining{Member: m})), relay.ErrReplaced)
	h.handled("a confirmation without a record", h.r.Confirmed(h.ctx, gateway.ConfirmedEvent{Conn: "ended"}))
	want(t, "nobody is online", h.r.Online(nil) || h.r.Online(&relay.Member{Conn: h.phone.id}), false)
}

func TestOnlyALaterFrameIsASignOfLife(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	asks := func(at time.Time) int {
		okOf(h.r.Frame(h.ctx, gateway.FrameEvent{Conn: h.phone.id, Data: marshal(presenceRequest()), At: at}))
		return h.mailboxLen(t, 1)
	}
	want(t, "after a frame from the future", asks(h.now.Add(time.Hour)), 1)
	want(t, "its answer is noted", h.ownPostRecordedNow(h.phone), true)
	h.now = h.now.Add(20 * time.Second)
	want(t, "after a later frame", asks(h.now), 0)
	want(t, "its answer is noted", h.ownPostRecordedNow(h.phone), false)
}

func TestLookGoesOnForAYoungerPost(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	h.now = h.now.Add(time.Minute)
	h.frame(h.phone, marshal(presenceRequest()), false)
	h.sendStored(h.agent, 1, "two")
	h.handled("a wake", h.r.Wake(h.ctx, group, keyOf(1), 2))
	h.later(time.Minute)
	want(t, "pushes after a minute", h.pushes, 0)
	h.later(time.Minute)
	want(t, "pushes after two", h.pushes, 1)
	h.phone.closed = true
	want(t, "jobs for a lost connection", h.jobsOf(h.job("silent")), "gone")
}

func TestPostAtTheEndOfALookGetsAnother(t *testing.T) {
	h := newPairedRelay(t)
	look, _ := scenes["sign of life"](h)
	h.raceBefore(func(s relay.Step) bool { return !s.Read && slices.Contains(s.Ops[0].Remove, "ck") }, func() error {
		note := table.String(strconv.FormatInt(h.now.UnixMilli(), 36) + " 2")
		return errOf(h.r.ChangeConn(h.ctx, h.phone.id, table.Op{Set: table.Attrs{"u.2": note}}))
	})
	want(t, "jobs", h.jobsOf(look), "silent")
}

func TestRecoveryFinishesARemoval(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(1)
	h.handled("the first step", h.table.Transact(h.ctx, relay.RemoveOps(h.member(t, 1), relay.Removal{})))
	okOf(h.recovers())
	want(t, "messages", h.count("l/"), 0)
}

func TestRecoveryAsksForTheWakeThatWaited(t *testing.T) {
	h := newPairedRelay(t)
	scenes["second wake"](h) // its job is lost
	h.now = h.now.Add(-time.Second)
	want(t, "jobs", h.jobsOf(func() error { return errOf(h.recovers()) }), "push push")
	h.later(time.Second)
	want(t, "a wake waits", h.member(t, 1).Kept("ww").Num(), 0)
}

func TestForgetGoesOnUntilAllAreClosed(t *testing.T) {
	h := newPairedRelay(t)
	want(t, "closing an unknown peer", errOf(h.r.ClosePeers(h.ctx, group, "nobody", 0, "")), relay.ErrUnknown)
	h.front.closeFails = h.phone.id
	h.front.denies = h.agent.id
	h.table.After = func(s relay.Step) error {
		if writes(memberItem(0))(s) && (h.member(t, 1) != nil || h.member(t, 2) != nil) {
			t.Error("the root does not go last")
		}
		return nil
	}
	want(t, "the failure is reported", errors.Is(h.operator().ForgetGroup(h.ctx, group), errTrouble), true)
	h.front.closeFails = ""
	h.handled("the second call", h.operator().ForgetGroup(h.ctx, group))
	h.front.denies = ""
	h.later(6 * time.Minute)
	want(t, "closed and forgotten", []any{h.agent.closed, h.phone.closed, len(h.forgot)}, []any{true, true, 2})
}

func TestForgetGivesUpInTheEnd(t *testing.T) {
	h := newPairedRelay(t)
	tries := 0
	h.table.Before = func(s relay.Step) error {
		if s.Read || tries > 100 {
			return nil
		}
		tries++
		return table.ErrCondition
	}
	want(t, "busy", errors.Is(h.operator().ForgetGroup(h.ctx, group), table.ErrBusy), true)
}

func TestCleaningSparesWhatLives(t *testing.T) {
	h := newPairedRelay(t)
	groups := 0
	h.sendStored(h.agent, 1, "waits")
	h.handled("a living group", h.r.CleanGroup(h.ctx, group))
	for _, it := range okOf(h.table.Everything(h.ctx, "")) {
		if _, ok := relay.GroupOf(h.operator(), it); ok {
			groups++
		}
	}
	want(t, "groups", groups, 1)
	h.handled("a suspension", h.r.Suspend(h.ctx, group, true))
	generation := h.member(t, 1).Generation
	h.set(memberItem(1), "gen", table.String("next"))
	okOf(h.table.Write(h.ctx, table.Op{Action: table.Delete, Key: memberItem(0)}))
	h.handled("a group without its root", h.r.CleanGroup(h.ctx, group))
	want(t, "messages of the next generation", h.mailboxLen(t, 1), 1)
	h.set(memberItem(1), "gen", table.String(generation))
	okOf(h.table.Write(h.ctx, h.r.RootOp(group, generation, keyOf(0))))
	h.handled("a member that is still connected", h.r.CleanGroup(h.ctx, group))
	want(t, "items", h.count("g/"), 0)
	h.handled("the job of the suspension", h.job("suspended")())
}

func TestSweeperComesBackWhenItIsNeeded(t *testing.T) {
	h := newPairedRelay(t)
	_, at, _ := h.r.Expired(h.ctx, h.member(t, 0), time.Hour)
	want(t, "a connected group expires in", at.Sub(h.now), time.Hour)
	h.agent.closed = true
	h.phone.closed = true
	want(t, "jobs for two lost connections", h.jobsOf(func() error { return errOf(h.r.SweepMembers(h.ctx, group, 0)) }), "end end")
	h.runJobs()
	want(t, "their records", h.count("c/"), 0)
	for ttl, next := range map[time.Duration]time.Duration{time.Hour: time.Hour, time.Second: time.Minute} {
		want(t, "the next look", okOf(h.r.SweepMembers(h.ctx, group, ttl)).Sub(h.now), next)
	}
	h.handled("a sweep", h.sweeps()())
	_, due := h.item(t, relay.DueOp(h.now, group).Key)
	want(t, "still due", due, false)
}

// slow takes a second for each group, and then panics.
type slow struct{ refuser }

func (slow) SweepGroup(context.Context, string) (time.Time, error) {
	time.Sleep(time.Second)
	panic("trouble")
}

func TestSweepOfTwoAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, func(o *relay.Options) { o.SweepAtOnce = 2 })
		began := time.Now()
		s.r.Use(slow{})
		for _, name := range numbered(9) {
			okOf(s.table.Write(t.Context(), relay.DueOp(s.now, "refuser/"+name)))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 11*time.Second) // ten are its reserve
		defer cancel()
		failed := strings.Count(s.r.Sweep(ctx).Error(), "sweep refuser/")
		want(t, "groups, panics and time", []any{failed, strings.Count(s.log.String(), "sweep panicked"), time.Since(began)}, []any{5, 5, 3 * time.Second})
		s.log.Reset()
	})
}

func TestOwnLabelOverridesThatOfTheOrganisation(t *testing.T) {
	s := begin(t, quota("own:connections=1"))
	ctx := t.Context()
	s.handled("labels", errors.Join(s.r.Admit(ctx, "d/group", "own"), s.r.Admit(ctx, "d/organisation", "other")))
	q := okOf(s.r.QuotaOf(ctx, "d/group", "d/organisation"))
	want(t, "connections", q.Connections, 1)
	release := okOf(s.r.HoldConnections(ctx, q))
	defer release()
	ended, cancel := context.WithCancel(ctx)
	cancel()
	want(t, "a second handler waits", errors.Is(errOf(s.r.HoldConnections(ended, q)), context.Canceled), true)
	want(t, "taken back", []bool{okOf(s.r.Unadmit(ctx, "d/organisation")), okOf(s.r.Unadmit(ctx, "d/organisation"))}, []bool{true, false})
}

func TestTwoBeginOneWindow(t *testing.T) {
	h := newPairedRelay(t)
	key := relay.KnownCounter("d", "who")
	h.raceBefore(func(s relay.Step) bool { return s.Ops[0].Action == table.Put }, func() error { return errOf(h.r.CountAt(h.ctx, key, 1)) })
	want(t, "within the limit", okOf(h.r.CountAt(h.ctx, key, 1)), false)
}

func TestSlowReadOfRulesReadsAgain(t *testing.T) {
	s := begin(t)
	s.handled("a rule", s.r.ChangeQuotas(t.Context(), "members=1"))
	s.onceAfter(func(relay.Step) bool { return true }, func() error { return s.r.ChangeQuotas(t.Context(), "members=2") })
	want(t, "the rules", okOf(s.r.LoadQuotas(t.Context(), s.table)), "members=2")
}

// pauser asks for a pause after each frame.
type pauser struct{ refuser }

func (pauser) Frame(_ context.Context, c *relay.Conn, e gateway.FrameEvent) (res gateway.FrameResult, err error) {
	c.Pause(time.Second)
	if e.Text {
		err = errTrouble
	}
	return res, err
}

func TestPauseFollowsAHandledFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t)
		s.r.Use(pauser{})
		s.r.SaveConn(t.Context(), &relay.Conn{ID: "c", Dialect: "refuser"})
		for fails, pause := range map[bool]time.Duration{false: time.Second, true: 0} {
			began := time.Now()
			s.r.Frame(t.Context(), gateway.FrameEvent{Conn: "c", Text: fails})
			want(t, "the pause", time.Since(began), pause)
		}
	})
}

// A sleeping function occupies one of a few invocations, so one client could delay all others.
func TestNoPauseInAFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, distributed)
		s.r.Use(pauser{})
		s.handled("a record", s.r.SaveConn(t.Context(), &relay.Conn{ID: "c", Dialect: "refuser", At: s.now}))
		began := time.Now()
		okOf(s.r.Frame(t.Context(), gateway.FrameEvent{Conn: "c"}))
		want(t, "the pause", time.Since(began), 0)
	})
}

func TestLookAtTheConnectionOfARemovedMemberWakesNobody(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	c := h.conn(h.phone)
	h.frame(h.agent, marshal(authorize()), false)
	// The front is slow to close it.
	h.phone.closed = false
	h.now = h.now.Add(3 * time.Minute)
	want(t, "jobs", h.jobsOf(func() error { return h.boxes().LookForSign(h.ctx, c, 0) }), "silent")
}

// A table may hand the same attributes to all that read an item.
func TestDropKeptChangesNoOtherReader(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	c := h.conn(h.phone)
	other := *c
	h.handled("the drop", h.r.DropKept(h.ctx, c, []string{"u.1"}))
	want(t, "who awaits a sign", []bool{h.boxes().Awaits(c), h.boxes().Awaits(&other)}, []bool{false, true})
}
