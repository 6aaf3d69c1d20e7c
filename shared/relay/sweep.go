package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"blindpost/shared/base/panics"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// maxSweepErrors bounds how many errors a sweep reports one by one.
const maxSweepErrors = 10

// sweepReserve is what a sweep keeps of its time for the groups that it has begun with.
const sweepReserve = 10 * time.Second

// Sweep does what is due: it looks at groups whose expiry may have come, the oldest
// first. What it costs depends on what is due, not on what there is. A group that fails
// stays due and does not keep the others waiting. When the time of ctx runs out, the rest
// stays due too, and the next sweep begins there.
func (r *Relay) Sweep(ctx context.Context) error {
	var (
		running sync.WaitGroup
		report  sweepReport
	)
	slots := make(chan struct{}, r.sweepAtOnce)
	err := r.eachDue(ctx, func(it table.Item) {
		if r.sweepAtOnce == 1 {
			report.add(it, r.sweepGroup(ctx, it))
			return
		}
		slots <- struct{}{}
		running.Go(func() {
			var err error
			defer func() { report.add(it, err); <-slots }()
			// The caller recovers only what it throws itself.
			defer panics.Recover(&err, func(v any) { panics.Log(ctx, r.log, "sweep panicked", v) })
			err = r.sweepGroup(ctx, it)
		})
	})
	running.Wait()
	return report.join(err)
}

// eachDue calls f with what is due, while there is time.
func (r *Relay) eachDue(ctx context.Context, f func(table.Item)) error {
	end, bounded := ctx.Deadline()
	q := table.Query{Partition: duePartition, Before: dueSort(r.now()) + "0", Limit: 100}
	for {
		p, err := r.table.Query(ctx, q)
		if err != nil {
			return fmt.Errorf("failed to read what is due: %w", err)
		}
		for _, it := range p.Items {
			if ctx.Err() != nil || bounded && time.Until(end) < sweepReserve {
				r.log.WarnContext(ctx, "the time of the sweep is over; the rest stays due")
				return ctx.Err()
			}
			f(it)
		}
		if !p.More {
			return nil
		}
		q.After = p.Next
	}
}

// sweepReport gathers the errors of a sweep.
type sweepReport struct {
	mu     sync.Mutex
	errs   []error
	failed int
}

func (s *sweepReport) add(due table.Item, err error) {
	if err == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed++
	if len(s.errs) < maxSweepErrors {
		s.errs = append(s.errs, fmt.Errorf("failed to sweep %s: %w", ShortGroup(due.Attrs[attrGroup].Str()), err))
	}
}

func (s *sweepReport) join(err error) error {
	if n := s.failed - len(s.errs); n > 0 {
		s.errs = append(s.errs, fmt.Errorf("failed to sweep %d more", n))
	}
	return errors.Join(append(s.errs, err)...)
}

func (r *Relay) sweepGroup(ctx context.Context, due table.Item) error {
	group := due.Attrs[attrGroup].Str()
	d := r.dialectOfGroup(group)
	var at time.Time
	if d != nil {
		var err error
		if at, err = d.SweepGroup(ctx, group); err != nil {
			return err
		}
	}
	// The new item first. A transaction would cost twice as much; after a crash in
	// between, both items are there and the sweeper looks twice.
	if !at.IsZero() {
		next := DueOp(at, group)
		if next.Key == due.Key {
			return nil
		}
		if _, err := r.table.Write(ctx, next); err != nil {
			return fmt.Errorf("failed to put off what is due: %w", err)
		}
	}
	if _, err := r.table.Write(ctx, table.Op{Action: table.Delete, Key: due.Key}); err != nil {
		return fmt.Errorf("failed to put off what is due: %w", err)
	}
	return nil
}

// SweepMembers is SweepGroup for a group that has a root: it goes on with what handlers
// have left undone, and deletes a group that has been without any connection for ttl; 0 is
// for ever.
func (r *Relay) SweepMembers(ctx context.Context, group string, ttl time.Duration) (time.Time, error) {
	root, err := r.Root(ctx, group)
	if err != nil {
		return time.Time{}, err
	}
	if root == nil {
		return time.Time{}, r.CleanGroup(ctx, group)
	}
	finished, err := r.FinishRemovals(ctx, group)
	if err := errors.Join(err, r.AnnounceRemovals(ctx, finished)); err != nil {
		return time.Time{}, err
	}
	connected, err := r.findLost(ctx, root)
	if err != nil {
		return time.Time{}, err
	}
	if root, err = r.Root(ctx, group); err != nil || root == nil {
		return time.Time{}, err
	}
	expired, at, err := r.Expired(ctx, root, ttl)
	if err != nil {
		return time.Time{}, err
	}
	if !expired {
		if next := r.now().Add(time.Minute); at.Before(next) {
			at = next
		}
		if next := nextLook(r.now(), group); connected && r.distributed && next.Before(at) {
			at = next
		}
		return at, nil
	}
	deleted, err := r.DeleteGroup(ctx, root)
	if err != nil {
		return time.Time{}, err
	}
	if !deleted {
		return r.now().Add(time.Minute), nil
	}
	r.log.InfoContext(ctx, "group expired", "group", ShortGroup(group))
	return time.Time{}, nil
}

// findLost finds the connections that are lost though no end was reported: their
// process died, or the front failed to report. It reports whether any member of the
// group has, or had, a connection. Jobs end them, because frames of them may still
// wait to be handled.
func (r *Relay) findLost(ctx context.Context, root *Member) (bool, error) {
	members, err := r.Members(ctx, root.Group, root.Generation)
	if err != nil {
		return false, err
	}
	connected := false
	for _, m := range members {
		if m.Conn == "" {
			continue
		}
		connected = true
		looked := r.now()
		if _, err := r.front.Stat(ctx, m.Conn); !errors.Is(err, gateway.ErrGone) {
			// Alive, or we cannot tell.
			if f, ok := r.keeper(m.Group).(Finder); ok && r.distributed {
				if err := f.FindUnposted(ctx, m); err != nil {
					return false, err
				}
			}
			continue
		}
		if opening, err := r.mayBeOpening(ctx, m.Conn, looked); err != nil {
			return false, err
		} else if opening {
			continue // the next look is soon enough
		}
		b := jobBody{Group: m.Group, Member: m.Key, Conn: m.Conn}
		if err := r.sendJob(ctx, jobEnd, string(m.Conn), b); err != nil {
			return false, err
		}
	}
	return connected, nil
}
