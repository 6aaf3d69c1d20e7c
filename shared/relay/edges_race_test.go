package relay_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// In most of these tests a group, member or connection is deleted while a handler is using it. The handler
// must neither crash nor leave inconsistent items. Actor 0 is the agent and 1 the phone, and h.raceBefore runs a
// function in another process just before a chosen table operation.

func TestGroupGoesBeforeEachRead(t *testing.T) {
	for _, name := range []string{"wake", "sign of life", "full mailbox"} {
		atEachStep(t, name, true, func(h *pairedRelay, at func(relay.Step) bool, act func() error, _ func() bool) {
			h.raceBefore(at, func() error { defer h.deliverDisconnects(); return h.operator().ForgetGroup(h.ctx, group) })
			h.handled("the call", act())
		})
	}
}

func TestNoticeForAMemberThatIsGone(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "posted")
	open := h.member(t, 1)
	want(t, "a message is taken for a notice", okOf(h.boxes().FindOwed(h.ctx, open, 1)), nil)
	h.stall()
	draining := h.member(t, 1)
	h.frame(h.agent, marshal(authorize()), false)
	for _, m := range []*relay.Member{open, draining} {
		h.handled("a notice", h.boxes().Notify(h.ctx, m, relay.Frame{}))
	}
	h.hangsUp(h.phone)
	want(t, "entries", h.count("l/"), 0)
	want(t, "jobs for an ended connection", h.jobsOf(func() error { return h.boxes().Notify(h.ctx, open, relay.Frame{}) }), "")
}

func TestRecordGoesUnderASecondConnect(t *testing.T) {
	s := begin(t, distributed)
	s.onceBefore(writes(connItem(&testConn{id: "c"})), func() error { return table.ErrCondition })
	_, _, err := s.tryConnect(t, "c")
	want(t, "busy", errors.Is(err, table.ErrBusy), true)
}

func TestRootGoesBeforeARemovedMemberLeaves(t *testing.T) {
	h := newPairedRelay(t)
	h.onceAfter(writes(memberItem(1)), fails)
	h.tryDisconnect(h.phone)
	h.frame(h.agent, marshal(authorize()), false)
	okOf(h.table.Write(h.ctx, table.Op{Action: table.Delete, Key: memberItem(0)}))
	h.later(time.Second)
	want(t, "the record", h.conn(h.phone), nil)
}

func TestRecoveryTellsOfRemovalsInAllGroups(t *testing.T) {
	h := newPairedRelay(t)
	for _, g := range []string{"other/a", "other/b"} {
		okOf(h.table.Write(h.ctx, relay.RemovalOp(&relay.Member{Group: g, Key: "k", Lane: g}, relay.Removal{})))
	}
	okOf(h.recovers())
	for _, it := range okOf(h.table.Everything(h.ctx, "g/other")) {
		want(t, "told", it.Attrs["told"].Kind(), table.KindNumber)
	}
}

func TestFrameThatComesAgainCountsOnce(t *testing.T) {
	h := newPairedRelay(t, func(o *relay.Options) { o.Limits.MessagesPerMinute = 2 })
	for _, id := range []string{"a", "a", "b", "c"} {
		h.handled("a frame", h.deliver(h.phone, message(actors[0].pub, []byte(id), true), id))
	}
	want(t, "heard", slices.Compact(h.agent.received()), []string{"a", "b"})
}

func TestLostConnectionIsClosedAsLost(t *testing.T) {
	h := newPairedRelay(t)
	h.front.denies = h.phone.id
	h.handled("a sweep", h.sweeps()())
	h.front.denies = ""
	h.runJobs()
	want(t, "the code", h.phone.code, gateway.CloseGoingAway)
	h.r.ReportLost(h.ctx, h.member(t, 0))
	h.set(connItem(h.agent), "af", table.String(string(h.connect().id)))
	want(t, "jobs for it and for the one before", strings.Count(h.jobsOf(h.job("gone")), "end"), 2)
}

func TestFailedReadIsNoAbsence(t *testing.T) {
	h := newPairedRelay(t, quota("members=9"))
	h.now = h.now.Add(time.Minute)
	for name, read := range map[string]func() error{
		"root":  func() error { return errOf(h.r.Root(h.ctx, group)) },
		"rules": func() error { return errOf(h.r.QuotaOf(h.ctx, group, "")) },
	} {
		h.onceBefore(func(relay.Step) bool { return true }, fails)
		want(t, name, errors.Is(read(), errTrouble), true)
	}
}

func TestConnectionEndsBeforeItsMemberIsHeld(t *testing.T) {
	h := localPairedRelay(t)
	h.onceAfter(func(s relay.Step) bool { return s.Touches(connItem(h.phone)) }, func() error { return h.tryDisconnect(h.phone) })
	h.sendStored(h.phone, 0, "late")
	wantReceived(t, h.agent)
}

func TestConnectionEndsWhileItWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, agent, first, second, spoke := reconnectWithBacklog(t)
		s.inOtherProcess(func() { s.disconnect(first); s.disconnect(second) })
		<-spoke
		wantReceived(t, agent)
	})
}

func TestHeldConnectionKeepsOthersFromItsMember(t *testing.T) {
	h := newPairedRelay(t)
	_, release, err := h.r.HoldConn(h.ctx, h.phone.id)
	h.handled("the hold", err)
	defer release()
	ended, cancel := context.WithCancel(h.ctx)
	cancel()
	want(t, "a second handler waits", errors.Is(errOf(h.r.Hold(ended, group, keyOf(1))), context.Canceled), true)
}

func TestJoinReportsARecordThatItCannotPutBack(t *testing.T) {
	h := newPairedRelay(t)
	h.onceBefore(writes(memberItem(1)), func() error {
		h.onceBefore(func(relay.Step) bool { return true }, fails)
		return table.ErrCondition
	})
	l := h.connect()
	want(t, "reported", errors.Is(errOf(h.r.Join(h.ctx, h.conn(l), relay.Joining{Member: h.member(t, 1)})), errTrouble), true)
	h.deleteItem(connItem(l))
}

// A frame confirms no earlier message if its connection has not finished authenticating ("ok" is 0), because
// the member is not locked yet. Nor does it if the member has gone offline ("lf" is 1), because a push was
// already requested.
func TestFrameOutsideAMembershipIsNoSignOfLife(t *testing.T) {
	for attr, v := range map[string]int64{"ok": 0, "lf": 1} {
		h := newPairedRelay(t)
		h.sendStored(h.agent, 1, "one")
		h.set(connItem(h.phone), attr, table.Number(v))
		h.now = h.now.Add(3 * time.Second)
		h.frame(h.phone, marshal(presenceRequest()), false)
		want(t, attr, h.mailboxLen(t, 1), 1)
	}
}

// Six writes in a row conflict. Lambda makes four attempts at once and then backs off. A single process never
// pauses.
func TestOnlyLambdaBacksOffAfterFourTries(t *testing.T) {
	for name, send := range map[string]func(*pairedRelay){
		"live": func(h *pairedRelay) { h.sendOfSize(relay.ClassLive, 1) },
		"notice": func(h *pairedRelay) {
			h.handled("a notice", h.boxes().Notify(h.ctx, h.member(h.t, 1), relay.Frame{Data: []byte("x")}))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			for quick, h := range map[int]*pairedRelay{4: newPairedRelay(t), 6: localPairedRelay(t)} {
				h.draining()
				tries := 0
				prompt := 0
				last := time.Now()
				h.table.Before = func(s relay.Step) error {
					if s.Read || tries == 6 {
						return nil
					}
					tries++
					if time.Since(last) == 0 {
						prompt++
					}
					time.Sleep(time.Second)
					last = time.Now()
					return table.ErrCondition
				}
				send(h)
				want(t, name+": tries without a pause", prompt, quick)
			}
		})
	}
}
