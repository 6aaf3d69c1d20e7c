package aelos

import (
	"context"
	"fmt"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay/core"
)

// This file runs the dialect's jobs, and has those that close a connection whose time is up.

// The job kinds of this dialect. The body is a connection id, except that it is a group for
// jobSettle and a waitingViewer for jobSeat.
const (
	jobHello  = "hello"  // closes a connection that has not sent hello in time
	jobExpiry = "expiry" // closes a connection whose token has expired
	jobSeat   = "seat"   // checks whether a full boat now has room for a waiting viewer
	jobSettle = "settle" // brings all peers up to date, in case a handler has died
)

// Job runs a job.
func (d *Dialect) Job(ctx context.Context, j queue.Job) error {
	switch j.Kind {
	case name + "." + jobSettle:
		return d.settler.settleJob(ctx, string(j.Body))
	case name + "." + jobSeat:
		return d.attacher.seatJob(ctx, j.Body)
	}
	c, err := d.deps.Conns.Load(ctx, gateway.Conn(j.Body))
	switch {
	case err != nil:
		return err
	case c == nil:
		// Usually the connection has ended. But a clock that jumped ahead may have expired the record of an open
		// one, which would then stay open without a deadline.
		return d.deps.Conns.CloseUnknown(ctx, gateway.Conn(j.Body))
	case j.Kind == name+"."+jobHello:
		return d.helloJob(ctx, c)
	case j.Kind == name+"."+jobExpiry:
		return d.expiryJob(ctx, c)
	}
	return fmt.Errorf("job of unknown kind %q", j.Kind)
}

// helloJob closes c unless it has authenticated.
func (d *Dialect) helloJob(ctx context.Context, c *core.Conn) error {
	if _, authenticated := sessionOf(c); authenticated {
		return nil
	}
	// The limit may have been raised since the job was sent. But a deadline that is more than the limit ahead means that
	// the clock was set back. Bounded then returns now, and the connection is closed.
	now := d.deps.Now()
	limit := d.lim().HelloTimeout
	if at := clock.Bounded(c.At.Add(limit), now, limit); now.Before(at) {
		return d.deps.Jobs.Schedule(ctx, d, jobHello, []byte(c.ID), at)
	}
	return d.respond.refuse(ctx, c, roleUnknown, codeProto, "no hello within the time allowed")
}

// expiryJob closes c if its token has expired, and otherwise schedules itself again.
func (d *Dialect) expiryJob(ctx context.Context, c *core.Conn) error {
	sess, authenticated := sessionOf(c)
	if !authenticated {
		return nil
	}
	if d.deps.Now().Before(d.attacher.closeTime(sess.expires)) {
		return d.attacher.scheduleExpiry(ctx, c.ID, sess)
	}
	return d.respond.fail(ctx, c, codeAuth, refusedText)
}

// closeTime returns when to close a connection whose token expires at expires. The same leeway
// applies as for the hello (section 8).
func (ah *attacher) closeTime(expires time.Time) time.Time { return expires.Add(ah.lim().Leeway) }

// scheduleExpiry sends a job that closes a connection when its token has expired. The job runs at least once a day, and
// stops once the connection has ended. Otherwise it would stay in the queue for as long as the token is valid.
func (ah *attacher) scheduleExpiry(ctx context.Context, c gateway.Conn, sess session) error {
	at := ah.closeTime(sess.expires)
	if tomorrow := ah.deps.Now().Add(24 * time.Hour); tomorrow.Before(at) {
		at = tomorrow
	}
	return ah.deps.Jobs.Schedule(ctx, ah, jobExpiry, []byte(c), at)
}
