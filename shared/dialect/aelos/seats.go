package aelos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file makes room on a full boat. A phone loses its network, and its viewer holds its seat until the relay
// notices. When the user connects again and all seats are taken, the relay probes that user's viewers with the
// protocol's own ping. The new viewer gets the seat of the first one that stays silent.
//
// What counts as a reply depends on the front. Our own front sends a WebSocket ping after a message that has Mark set,
// and its Stat shows whether anything has been read since. Other fronts do not report pongs, and their Stat may count
// their own posts as activity. With them only a frame counts, such as the protocol's pong.
//
// The new viewer waits in a job, not in its handler. Where frames arrive in batches, a waiting handler would hold up
// the rest of its batch, including the replies to the probes.

const (
	// probeTimeout is how long a viewer may take to answer.
	probeTimeout = 5 * time.Second
	// seatPollInterval is how often the job checks for a free seat in the meantime.
	seatPollInterval = time.Second
	// probesPerMinute limits how often the seats of one user are probed.
	probesPerMinute = 20
	// followWithPing is the gateway.Message.Mark of a probe. Any value but 0 would do.
	followWithPing = 1
)

// waitingViewer is a new viewer that waits for one of its user's seats. It is the body of jobSeat.
type waitingViewer struct {
	Conn  gateway.Conn `json:"c"`
	Seats []seatProbe  `json:"s"`
	Polls int          `json:"n"` // how many polls have found no free seat
}

// seatProbe is one probe of one viewer.
type seatProbe struct {
	Conn gateway.Conn `json:"c"`
	ID   string       `json:"k"`           // viewer.Probe at the time of this probe
	Last *time.Time   `json:"l,omitempty"` // its last activity before the probe; nil if only frames count
}

// noProbe matches no viewer, so addViewer evicts nobody for it.
var noProbe seatProbe

// isUnanswered reports whether the probed viewer is in r and has sent no frame since. viewer.isProbed would not
// do: the viewer may have replied, and have been probed again a moment ago for another new viewer.
func (p seatProbe) isUnanswered(r *roster) bool {
	v := r.byConn(p.Conn)
	return v != nil && v.Probe == p.ID
}

// startSeatWait probes the seats of c's user, and schedules the job that waits for one. It reports
// false if the user has no seats, or if they have been probed too often.
func (ah *attacher) startSeatWait(ctx context.Context, c *core.Conn, sess session) (bool, error) {
	within := ah.limiter.take(rateSeats, sess.group+sess.sub, probesPerMinute)
	if !within {
		return false, nil
	}
	all, err := ah.probeSeats(ctx, sess)
	if err != nil || len(all) == 0 {
		return false, err
	}
	return true, ah.scheduleSeatPoll(ctx, waitingViewer{Conn: c.ID, Seats: all})
}

func (ah *attacher) scheduleSeatPoll(ctx context.Context, waiter waitingViewer) error {
	body, err := json.Marshal(waiter)
	if err != nil {
		return fmt.Errorf("failed to encode a waiting viewer: %w", err)
	}
	return ah.deps.Jobs.Schedule(ctx, ah, jobSeat, body, ah.deps.Now().Add(seatPollInterval))
}

// seatJob runs a jobSeat.
func (ah *attacher) seatJob(ctx context.Context, body []byte) error {
	var waiter waitingViewer
	if err := json.Unmarshal(body, &waiter); err != nil {
		return fmt.Errorf("failed to decode a waiting viewer: %w", err)
	}
	return ah.pollForSeat(ctx, waiter)
}

// pollForSeat gives a waiting viewer a seat that has become free or, after probeTimeout, that of a
// viewer that is still silent. If all have replied, it refuses the waiting viewer.
func (ah *attacher) pollForSeat(ctx context.Context, waiter waitingViewer) error {
	c, err := ah.deps.Conns.Load(ctx, waiter.Conn)
	if err != nil || c == nil {
		return err // without a record, the waiting viewer has left
	}
	sess, _ := sessionOf(c)
	result, err := ah.addViewer(ctx, c, sess, noProbe)
	if err != nil {
		return err
	}
	if result == seated {
		return ah.finishAttach(ctx, c, sess)
	}
	silent, err := ah.silentSeats(ctx, sess, waiter.Seats)
	if err != nil {
		return err
	}
	waiter.Polls++
	if len(silent) > 0 && time.Duration(waiter.Polls)*seatPollInterval < probeTimeout {
		return ah.scheduleSeatPoll(ctx, waiter)
	}
	// A silent viewer may reply at the last moment, or lose its seat to another waiting viewer. Then try the next.
	for _, probe := range silent {
		result, err = ah.addViewer(ctx, c, sess, probe)
		if err != nil {
			return err
		}
		if result == seated {
			break
		}
	}
	return ah.welcomeOrRefuse(ctx, c, sess, result)
}

// probeSeats pings all viewers of a user concurrently, and returns the probes that were sent. A viewer that could
// not be pinged has no probe, and so does not count as silent.
func (ah *attacher) probeSeats(ctx context.Context, sess session) (all []seatProbe, _ error) {
	r, err := ah.recordProbes(ctx, sess)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := range r.Viewers {
		v := &r.Viewers[i]
		if v.Sub != sess.sub || !v.isWelcomed() { // a viewer without its welcome has only just connected
			continue
		}
		wg.Go(func() {
			last, failed := ah.probeSeat(ctx, v.Conn)
			if failed != nil {
				ah.handleFailedProbe(ctx, sess.group, v.Conn, failed)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, seatProbe{Conn: v.Conn, ID: v.Probe, Last: last})
		})
	}
	wg.Wait()
	return all, nil
}

// recordProbes sets viewer.Probe for a user's viewers, and returns the roster. It precedes the pings, because a
// reply that came before this write would clear nothing, and its viewer would seem silent.
func (ah *attacher) recordProbes(ctx context.Context, sess session) (*roster, error) {
	r, _, err := ah.rosters.change(ctx, sess.group, func(r *roster) (changed bool) {
		for i := range r.Viewers {
			if v := &r.Viewers[i]; v.Sub == sess.sub && !v.isProbed() {
				v.Probe = r.version // an id that no earlier probe has had
				changed = true
			}
		}
		return changed
	})
	return r, err
}

// handleFailedProbe removes a viewer that its ping has found gone, and logs any other failure.
func (ah *attacher) handleFailedProbe(ctx context.Context, group string, c gateway.Conn, err error) {
	if errors.Is(err, gateway.ErrGone) {
		err = ah.settler.removeLost(ctx, group, c)
	}
	if err != nil {
		ah.deps.Log.WarnContext(ctx, "failed to ping a viewer", "error", err)
	}
}

// probeSeat pings one viewer. It returns the time of the viewer's last activity before the ping, or
// nil if the front cannot tell.
func (ah *attacher) probeSeat(ctx context.Context, c gateway.Conn) (*time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, postTime)
	defer cancel()
	before, err := ah.deps.Front.Stat(ctx, c)
	if err != nil {
		return nil, err
	}
	f, err := encode(bareFrame{T: typePing})
	if err != nil {
		return nil, err
	}
	outcome, err := ah.deps.Front.Post(ctx, c, gateway.Message{Data: f.Data, Text: true, Mark: followWithPing})
	if err != nil || outcome != gateway.Pending { // only a front that waits for the pong answers Pending
		return nil, err
	}
	return &before.LastActiveAt, nil
}

// silentSeats returns the probes that have had no reply, with the longest-connected viewer first.
func (ah *attacher) silentSeats(ctx context.Context, sess session, all []seatProbe) (silent []seatProbe, _ error) {
	r, err := ah.rosters.loadShared(ctx, sess.group)
	if err != nil {
		return nil, err
	}
	for i := range r.Viewers {
		v := &r.Viewers[i]
		j := slices.IndexFunc(all, func(s seatProbe) bool { return s.Conn == v.Conn })
		if j < 0 || !all[j].isUnanswered(r) {
			continue
		}
		if last := all[j].Last; last != nil {
			stat, err := ah.deps.Front.Stat(ctx, v.Conn)
			if err == nil && !stat.LastActiveAt.Equal(*last) {
				continue // the front has read something since, such as a pong
			}
			if err != nil && !errors.Is(err, gateway.ErrGone) {
				return nil, err
			}
		}
		silent = append(silent, all[j])
	}
	return silent, nil
}

// recordProbeReply records that a probed viewer has sent a frame.
func (ah *attacher) recordProbeReply(ctx context.Context, r *roster, c gateway.Conn) error {
	_, _, err := ah.rosters.change(ctx, r.group, func(r *roster) bool {
		v := r.byConn(c)
		if v == nil || !v.isProbed() {
			return false
		}
		v.Probe = ""
		return true
	})
	return err
}

// atViewerLimit reports whether there is no seat for one more viewer of a user.
func (ah *attacher) atViewerLimit(r *roster, sub string) bool {
	l := ah.lim()
	return int64(len(r.Viewers)) >= l.MaxViewers || (l.MaxViewersPerSub > 0 && r.viewersOf(sub) >= l.MaxViewersPerSub)
}
