package relay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// These tests cover edge cases of jobs and pushes. They name jobs by their stored kinds: "gone" takes the
// member of a lost connection offline, "end" closes the connection and deletes its record, "pump" posts
// (drains) a backlog, and "silent" checks whether a peer is still active. That check is called a look on
// Lambda, and a watch in one process. A wake is a push without content; the attribute "wk" is its due time,
// and "ww" says that it is pending.

// localPairedRelay is a pairedRelay in single-process mode.
func localPairedRelay(t *testing.T) *pairedRelay {
	h := &pairedRelay{testRelay: begin(t), t: t, ctx: t.Context()}
	h.agent, h.phone = h.bothOnline()
	h.later(time.Minute)
	return h
}

func (h *pairedRelay) deleteItem(k table.Key) {
	okOf(h.table.Write(h.ctx, table.Op{Action: table.Delete, Key: k}))
}

func TestCloseGetsANewJobBeforeTheQueueGivesUp(t *testing.T) {
	h := newPairedRelay(t)
	h.front.closeFails = h.phone.id
	h.r.EndLost(h.ctx, h.phone.id)
	end := h.job("end")
	want(t, "two attempts fail", []bool{end() != nil, end() != nil}, []bool{true, true})
	want(t, "jobs of the third", h.jobsOf(end), "end")
}

func TestJobsForAnEndedConnectionQueueNoMore(t *testing.T) {
	h := newPairedRelay(t)
	h.r.EndLost(h.ctx, h.phone.id)
	h.r.ReportLost(h.ctx, h.member(t, 1))
	end := h.job("end")
	gone := h.job("gone")
	h.disconnect(h.phone)
	want(t, "jobs", h.jobsOf(end)+h.jobsOf(gone), "")
	want(t, "jobs of a second attempt, which cannot know", h.jobsOf(gone), "end")
}

func TestOnlyFunctionsEndALostConnectionByAJob(t *testing.T) {
	for jobs, h := range map[string]*pairedRelay{"end": newPairedRelay(t), "": localPairedRelay(t)} {
		h.r.ReportLost(h.ctx, h.member(t, 1))
		want(t, "jobs", h.jobsOf(h.job("gone")), jobs)
	}
}

// unopened has a job whose connection never opens.
type unopened struct{ refuser }

func (unopened) Job(context.Context, queue.Job) error { return gateway.ErrNotOpen }

func TestJobWaitsAMomentForItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newPairedRelay(t)
		began := time.Now()
		h.r.Use(unopened{})
		h.jobsOf(func() error { return h.r.Job(h.ctx, queue.Job{Kind: "refuser.x", Attempt: 2}) })
		want(t, "the next job", h.jobs, []queue.Job{{Kind: "refuser.x", At: h.now.Add(time.Second)}})
		want(t, "the wait", time.Since(began), 630*time.Millisecond)
	})
}

func TestDrainWithoutARecordClosesItsConnection(t *testing.T) {
	h := newPairedRelay(t)
	for code, at := range map[gateway.CloseCode]time.Time{gateway.CloseInternal: {}, gateway.CloseReplaced: h.start} {
		l := h.connect()
		h.deleteItem(connItem(l))
		h.handled("the job", h.r.DrainLater(h.ctx, &relay.Conn{ID: l.id, Dialect: "skald", At: at}, time.Time{}))
		drain := h.job("pump")
		h.handled("the drain and its duplicate", errors.Join(drain(), drain()))
		want(t, "the code", l.code, code)
	}
}

func TestLookAsksTheFrontOnlyIfSomethingWaits(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	h.now = h.now.Add(time.Minute)
	h.frame(h.phone, marshal(presenceRequest()), false)
	h.front.denies = h.phone.id
	want(t, "jobs", h.jobsOf(h.job("silent")), "")
}

func TestPhoneThatWakesAndVanishesIsWokenOnceMore(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(1)
	h.runJobs()
	h.connectAs(1)
	h.later(2 * time.Minute)
	want(t, "pushes", h.pushes, 2)
}

func TestWatchOutlastsEachSilenceByAMinute(t *testing.T) {
	h := localPairedRelay(t)
	h.limit(func(l *relay.Limits) { l.Silence = time.Second })
	h.sendStored(h.agent, 1, "one")
	for pushes := 1; pushes <= 2; pushes++ {
		h.phone.unanswered = h.now
		h.later(time.Minute)
		h.phone.unanswered = time.Time{}
		h.later(time.Second)
		want(t, "pushes and watches", []int{h.pushes, h.checks(h.phone)}, []int{pushes, 1})
	}
	h.later(time.Minute)
	want(t, "watches in the end", h.checks(h.phone), 0)
	h.sendStored(h.agent, 1, "two")
	want(t, "watches for the next message", h.checks(h.phone), 1)
}

func TestRecoveredContentThatBecomesAWakeTakesItsTurn(t *testing.T) {
	h := newPairedRelay(t)
	h.limit(func(l *relay.Limits) { l.WakeInterval = time.Hour })
	h.takePhoneOffline(1)
	h.set(memberItem(1), "wk", table.Number(h.now.UnixMilli()))
	h.jobs = nil
	h.down = true
	okOf(h.recovers())
	for range 3 {
		h.later(time.Minute)
	}
	h.down = false
	h.later(time.Minute)
	want(t, "pushes within the interval", h.pushes, 0)
	h.later(time.Hour)
	want(t, "pushes after it", h.pushes, 1)
}

func TestRecoveryRepeatsAContentOnce(t *testing.T) {
	for due, last := range map[time.Duration]push.Kind{-time.Second: push.Content, time.Second: push.Wake} {
		var p lastPush
		h := newPairedRelay(t, func(o *relay.Options) {
			o.Pusher = &p
			o.Limits.WakeInterval = time.Minute
		})
		h.takePhoneOffline(1)
		h.set(memberItem(1), "wk", table.Number(h.now.Add(due).UnixMilli()))
		h.set(memberItem(1), "ww", table.Number(1))
		h.jobs = nil
		okOf(h.recovers())
		h.later(time.Second)
		want(t, fmt.Sprint("the last push with a wake due in ", due), p.Kind, last)
	}
}

func TestRecoveryFinishesALongList(t *testing.T) {
	h := newPairedRelay(t)
	h.set(memberItem(0), "x.list.id", table.String("one without the phone"))
	okOf(h.recovers())
	want(t, "the phone", h.member(t, 1), nil)
}

func TestRemovalThatIsLeftOutIsNotAnnounced(t *testing.T) {
	h := newPairedRelay(t)
	h.handled("the removal", h.table.Transact(h.ctx, relay.RemoveOps(h.member(t, 1), relay.Removal{Rule: relay.PurgeRepaired})))
	finished := okOf(h.r.FinishRemovals(h.ctx, group))
	h.handled("without it", h.r.AnnounceRemovals(h.ctx, finished.Without(relay.PurgeRepaired)))
	wantPresence(t, h.agent, 1, online)
	h.handled("without others", h.r.AnnounceRemovals(h.ctx, finished.Without(relay.PurgeRemoved)))
	wantPresence(t, h.agent, 1, offline)
}

func TestLateEndDoesNotRepeatWhatARemovalHasTold(t *testing.T) {
	h := newPairedRelay(t)
	h.onceAfter(writes(memberItem(1)), fails)
	h.tryDisconnect(h.phone)
	h.connectAs(1)
	h.frame(h.agent, marshal(authorize()), false)
	h.later(time.Second)
	wantPresence(t, h.agent, 1, online, offline)
}

func TestRefusedUnknownClientReadsNoGroup(t *testing.T) {
	h := newPairedRelay(t)
	h.onceBefore(func(s relay.Step) bool { return strings.HasPrefix(s.Key.Partition, relay.GroupPrefix) }, fails)
	h.handled("the frame", h.deliver(h.connect(), presenceRequest(), "first"))
}

func TestExpiredGroupHasNoRemovalToFinish(t *testing.T) {
	h := newPairedRelay(t)
	h.frame(h.agent, marshal(authorize()), false)
	h.deliverDisconnects()
	h.disconnect(h.agent)
	h.onceBefore(func(s relay.Step) bool { return s.Touches(relay.GroupItem(group, "gone/")) }, fails)
	h.handled("the deletion", errOf(h.r.DeleteGroup(h.ctx, h.member(t, 0))))
}

func TestFailedPushWaitsAtLeastItsPause(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(1)
	h.down = true
	h.jobsOf(h.job("push"))
	want(t, "the pause without its jitter", h.jobs[0].At.Sub(h.now).Truncate(250*time.Millisecond), 500*time.Millisecond)
}

func TestConnectedPhoneWithNothingToConfirmGetsNoPush(t *testing.T) {
	h := newPairedRelay(t)
	h.stall()
	h.handled("a wake", h.r.Wake(h.ctx, group, keyOf(1), 1))
	h.handled("its job", h.job("push")())
	want(t, "pushes", h.pushes, 0)
}

func TestDrainAsksForALook(t *testing.T) {
	h := newPairedRelay(t)
	h.takePhoneOffline(1)
	want(t, "looks", h.checks(h.connectAs(1)), 1)
}

func TestSweeperFindsALostMemberWithoutARecord(t *testing.T) {
	h := newPairedRelay(t)
	h.deleteItem(connItem(h.phone))
	h.phone.closed = true
	h.handled("a sweep", h.sweeps()())
	h.runJobs()
	wantPresence(t, h.agent, 1, offline)
}

func TestLookComesWhenTheOldestPostIsDue(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "one")
	look := h.job("silent")
	h.now = h.now.Add(-time.Minute)
	h.jobsOf(look)
	want(t, "the next look", h.jobs[0].At.Sub(h.now), time.Minute)
}

func TestLostFirstConnectionOfARemovedMemberHasNoneBefore(t *testing.T) {
	h := newPairedRelay(t)
	h.r.ReportLost(h.ctx, h.member(t, 1))
	h.frame(h.agent, marshal(authorize()), false)
	want(t, "jobs", h.jobsOf(h.job("gone")), "end")
}
