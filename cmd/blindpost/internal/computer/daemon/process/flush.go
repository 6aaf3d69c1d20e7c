package process

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/base/backoff"
)

// A queued notification may wait for a batch or for its source's pace, although the relay is up. If its container ends
// meanwhile, it is lost. So this file sends what waits before `daemon stop`, and before the end of a command that has
// queued notifications for a while, such as the bridge.

// newFlushLimiter bounds the flushes, because a loop of commands that each end with one would escape the pacing. A
// process that has outlived so many of its callers does not end with the next.
func newFlushLimiter() *rate.Limiter { return rate.NewLimiter(rate.Every(time.Hour), 10) }

// flush serves a [ipc.FlushCall].
func (s *server) flush(c caller, call *ipc.FlushCall) {
	defer func() { _ = c.conn.Close() }()
	sess, err := s.currentSession()
	if err != nil {
		c.reply(ipc.Reply{Failure: s.failure(err)})
		return
	}
	outbox := sess.inbox.Outbox()
	isStuck := s.link.whyDown() != "" || outbox.Refusal != ""
	if outbox.Waiting == 0 || s.flushes.Allow() {
		s.sendWaiting()
	} else if !isStuck {
		c.reply(ipc.Reply{Done: true}) // or each command of the loop would warn of what is about to leave
		return
	}
	left := s.outbox(sess)
	// A container that takes the outbox with it takes the record of the warning too, so each such container is warned.
	if call.Daily && left.Waiting > 0 && !s.claimDailyWarning("outbox_left") {
		left = nil
	}
	c.reply(ipc.Reply{Done: true, Outbox: left})
}

// sendWaiting returns when the relay has taken or refused all that waits, when an attempt to connect has failed, or after
// flushTime. What waits for a refused phone may stay for days, and must not delay each caller.
func (s *server) sendWaiting() {
	sess, err := s.currentSession()
	if err != nil || sess.inbox.Outbox().Waiting == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, flushTime)
	defer cancel()
	began := time.Now()
	s.tasks.Go(func() { _, _ = sess.inbox.Check(ctx, flushTime) }) // a call skips the pause before the next attempt to connect
	for sess.inbox.Outbox().Waiting > 0 && sess.inbox.Outlook(nil).Pending && !s.link.hasFailedSince(began) {
		sess.inbox.Hurry() // each time, because a loop may still be sending
		if backoff.Sleep(ctx, pollOutlook) != nil {
			return
		}
	}
}
