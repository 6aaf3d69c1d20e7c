package aelos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file settles a roster. The roster says what each connection should know and what it has been told, and a
// handler posts the difference. It also closes the boat's replaced connections and those of evicted viewers. A job
// retries what has failed.
//
// One handler at a time does this, under a lease (lease.go). Other handlers wait for it, because it posts their
// changes too.

const (
	// postTime is how long a post to one peer may take, because the others wait for it.
	postTime = 2 * time.Second
	// retryAfter is how long a viewer gets no posts after one has failed.
	retryAfter = 5 * time.Second
	// settleAfter is the delay of the job that settles a handler's change, in case that handler dies
	// first. A lease that it has left behind has expired by then.
	settleAfter = leaseTime + 5*time.Second
	// settleWait is how long to wait for the lease of another handler.
	settleWait = leaseTime + time.Second
)

// settler takes peers out of a roster, and tells all peers what the roster says.
type settler struct {
	*base
	rosters *rosterStore
}

// settled reports whether there is no lease, and nothing to post or to close now.
func (r *roster) settled(now time.Time) bool {
	if r.Lease != nil || len(r.Replaced)+len(r.Silent) > 0 {
		return false
	}
	for i := range r.Viewers {
		if r.needsStatus(&r.Viewers[i], now) {
			return false
		}
	}
	if r.Boat == nil {
		return true
	}
	attach, detach := r.deltas(r.welcomed())
	return r.Boat.Welcome && r.Boat.Listed && len(attach) == 0 && len(detach) == 0
}

// needsStatus reports whether a viewer is to be told about the boat.
func (r *roster) needsStatus(v *viewer, now time.Time) bool {
	return v.Said != r.status() && !v.inBackoff(now)
}

// inBackoff reports whether a post to a viewer has failed and the time of the retry has not come. A
// retry time more than retryAfter ahead is ignored, because it dates from before the clock was set
// back.
func (v *viewer) inBackoff(now time.Time) bool {
	left := v.NotBefore - now.UnixMilli()
	return left > 0 && left <= retryAfter.Milliseconds()
}

// welcomed are the tags of the viewers that have their welcome. The boat is not told of
// the others yet, because it sends to a viewer as soon as it knows the tag.
func (r *roster) welcomed() []tag {
	tags := make([]tag, 0, len(r.Viewers))
	for i := range r.Viewers {
		if r.Viewers[i].isWelcomed() {
			tags = append(tags, r.Viewers[i].Tag)
		}
	}
	return tags
}

// deltas returns the tags to attach and to detach so that the boat knows exactly those in known. A boat that is not
// Listed, such as a new connection, is told of all viewers, and to forget all that have left: it may be a new process,
// or one that still has their keys.
func (r *roster) deltas(known []tag) (attach, detach []tag) {
	for _, t := range known {
		if !r.Boat.Listed || !slices.Contains(r.Told, t) {
			attach = append(attach, t)
		}
	}
	for _, t := range r.Told {
		if !slices.Contains(known, t) {
			detach = append(detach, t)
		}
	}
	if r.Boat.Listed {
		return attach, detach
	}
	for _, f := range r.Forgotten {
		if !slices.Contains(r.Told, f.Tag) && !slices.Contains(known, f.Tag) {
			detach = append(detach, f.Tag)
		}
	}
	return attach, detach
}

// postError says that posts to some connections have failed, to be tried again.
type postError struct {
	conns []gateway.Conn
	err   error
}

func (e *postError) Error() string { return "failed to bring a peer up to date: " + e.err.Error() }
func (e *postError) Unwrap() error { return e.err }

// settle returns when all peers were told what was in the roster when it was called. A
// *postError means that this has failed for some.
func (st *settler) settle(ctx context.Context, group string) error {
	// Within one process the lock does what the lease does between processes.
	const wholeGroup = "" // in place of a member's key
	release, err := st.deps.Members.Lock(ctx, group, wholeGroup)
	if err != nil {
		return err
	}
	defer release()
	deadline := st.deps.Now().Add(settleWait)
	// Take the lease, post, and record the result, until nothing is left to post. While another
	// handler holds the lease, poll with exponential backoff.
	for polls := 0; ; {
		r, result, err := st.takeLease(ctx, group)
		if err != nil || result == leaseNeedless {
			return err
		}
		if result == leaseBusy {
			if !st.deps.Now().Before(deadline) {
				return fmt.Errorf("failed to bring the peers of a boat up to date: %w", table.ErrBusy)
			}
			polls++
			if err := backoff.Sleep(ctx, backoff.After(polls, 5*time.Millisecond, 250*time.Millisecond)); err != nil {
				return err
			}
			continue
		}
		announced := st.tell(ctx, r)
		if err := st.returnLease(ctx, r, announced); err != nil {
			return err
		}
		if announced.failed != nil {
			return announced.failed
		}
	}
}

// noConn stands for the connection of a handler that depends on no post.
const noConn gateway.Conn = ""

// settleOthers is like settle, but leaves all failed posts to a job instead of returning an error.
func (st *settler) settleOthers(ctx context.Context, group string) error {
	return st.settleFor(ctx, group, noConn)
}

// settleFor is like settle, for a handler that depends only on the posts to self. Only a failure there is returned,
// and a job retries the other connections.
func (st *settler) settleFor(ctx context.Context, group string, self gateway.Conn) error {
	return st.retryOthers(ctx, group, self, st.settle(ctx, group))
}

// settleJob settles after a handler has failed or died. It closes a boat to which posts still fail.
// Otherwise all other peers would wait for each attempt, and every change of the roster would add a
// job that never ends.
func (st *settler) settleJob(ctx context.Context, group string) error {
	err := st.settle(ctx, group)
	if failed, ok := errors.AsType[*postError](err); ok {
		r, loadErr := st.rosters.loadShared(ctx, group)
		if loadErr == nil && r.Boat != nil && slices.Contains(failed.conns, r.Boat.Conn) {
			_ = st.deps.Sessions.CloseSlowReader(ctx, name, r.Boat.Conn, err) // the next job handles either outcome
		}
	}
	return st.retryOthers(ctx, group, noConn, err)
}

// retryOthers handles an error of settle. It schedules a job for failed posts to connections other
// than self, and returns err unless those were the only failures.
func (st *settler) retryOthers(ctx context.Context, group string, self gateway.Conn, err error) error {
	var failed *postError
	if !errors.As(err, &failed) {
		return err
	}
	others := slices.ContainsFunc(failed.conns, func(c gateway.Conn) bool { return c != self })
	if slices.Contains(failed.conns, self) {
		// The handler fails, but may not run again, and the job that it sent before its change may already have
		// run. Without a new job nobody would retry the others.
		if others {
			err = errors.Join(err, st.settleLater(ctx, group, st.deps.Now().Add(retryAfter+time.Second)))
		}
		return err
	}
	st.deps.Log.WarnContext(ctx, "failed to update some peers; retrying", "error", failed.err)
	return st.settleLater(ctx, group, st.deps.Now().Add(retryAfter+time.Second))
}

// settleLater schedules a job that settles the roster at the given time.
func (st *settler) settleLater(ctx context.Context, group string, at time.Time) error {
	return st.deps.Jobs.Schedule(ctx, st, jobSettle, []byte(group), at)
}
