package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/table"
)

// Uptime keeps groups from expiring while nobody could connect. It writes a heartbeat to the table. A
// gap in that is an outage, whether the process was down, the machine slept or the clock jumped.
// Messages expire during an outage all the same.
type Uptime struct {
	env      *Env
	lastBeat atomic.Int64 // of this process, in Unix milliseconds
}

// HeartbeatKey is the key of the item with the last heartbeat and the outages before it.
var HeartbeatKey = table.Key{Partition: "heartbeat", Sort: "h"}

const (
	beatEvery  = 5 * time.Minute
	minOutage  = 15 * time.Minute // a shorter gap may be a late sweeper
	maxOutages = 64               // see trimOutages
)

type heartbeat struct {
	at      time.Time // zero if there was none
	outages []outage
}

// outage is in Unix milliseconds.
type outage struct {
	From int64 `json:"f"`
	To   int64 `json:"t"`
}

// Beat records that the relay is up. Call it at the start, and before each Sweep.
func (u *Uptime) Beat(ctx context.Context) error {
	now := u.env.Now()
	if since := now.UnixMilli() - u.lastBeat.Load(); since >= 0 && since < beatEvery.Milliseconds() {
		return nil
	}
	h, err := u.read(ctx)
	if err != nil {
		return err
	}
	cond := table.IfEqual(attrSeen, table.Number(h.at.UnixMilli()))
	outages := h.outagesUntil(now)
	if h.at.IsZero() {
		// The table may hold groups from a run that ended before its first beat. Nothing says for how
		// long the relay has been up since, so none of that time counts.
		cond = table.IfAbsent()
		outages = []outage{{From: 0, To: now.UnixMilli()}}
	}
	text, err := json.Marshal(trimOutages(outages))
	if err != nil {
		return fmt.Errorf("encode the heartbeat: %w", err)
	}
	_, err = u.env.Table.Write(ctx, table.Op{
		Action: table.Put, Key: HeartbeatKey, Conds: []table.Cond{cond},
		Set: table.Attrs{attrSeen: table.Number(now.UnixMilli()), attrOutages: table.String(string(text))},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: another process wrote the heartbeat") {
		return nil // it has read the same heartbeat, and so has recorded the same outage
	}
	if err != nil {
		return fmt.Errorf("write the heartbeat: %w", err)
	}
	u.lastBeat.Store(now.UnixMilli())
	if gap := now.Sub(h.at); !h.at.IsZero() && gap > minOutage {
		u.env.Log.WarnContext(ctx, "the relay was down, or the clock was changed; this time does not count towards the expiry of idle groups", "time", gap.Round(time.Second).String())
	}
	return nil
}

// LastBeat returns the time of the last heartbeat, which is zero if there was none.
func (u *Uptime) LastBeat(ctx context.Context) (time.Time, error) {
	h, err := u.read(ctx)
	return h.at, err
}

// trimOutages bounds the list. A forgotten outage counts as time in which the relay was up, so it
// drops the shortest of the older half: a series of short runs must not make the relay forget a
// long pause before them.
func trimOutages(all []outage) []outage {
	for len(all) > maxOutages {
		shortest := slices.MinFunc(all[:maxOutages/2], func(a, b outage) int { return cmp.Compare(a.To-a.From, b.To-b.From) })
		i := slices.Index(all, shortest)
		all = slices.Delete(all, i, i+1)
	}
	return all
}

func (u *Uptime) read(ctx context.Context) (heartbeat, error) {
	it, ok, err := u.env.Find(ctx, HeartbeatKey, "the heartbeat")
	if err != nil || !ok {
		return heartbeat{}, err
	}
	h := heartbeat{at: time.UnixMilli(it.Attrs[attrSeen].Num())}
	if err := json.Unmarshal([]byte(it.Attrs[attrOutages].Str()), &h.outages); err != nil {
		return heartbeat{}, fmt.Errorf("decode the heartbeat: %w", err)
	}
	return h, nil
}

// outagesUntil returns the outages up to now, including one that is not recorded yet. It cuts off
// later times, which were written while the clock was ahead.
func (h heartbeat) outagesUntil(now time.Time) []outage {
	all := []outage{}
	for _, o := range h.outages {
		o.To = min(o.To, now.UnixMilli())
		if o.From < o.To {
			all = append(all, o)
		}
	}
	if !h.at.IsZero() && now.Sub(h.at) > minOutage {
		all = append(all, outage{h.at.UnixMilli(), now.UnixMilli()})
	}
	return all
}

// Absent reports whether somebody who was last seen at last has been absent for ttl, without the time in which the
// relay was down. It also returns the earliest time at which that is so.
func (u *Uptime) Absent(ctx context.Context, last time.Time, ttl time.Duration) (bool, time.Time, error) {
	now := u.env.Now()
	last = clock.Bounded(last, now, 0) // a time in the future counts as now
	at := last.Add(ttl)
	if now.Before(at) {
		return false, at, nil
	}
	h, err := u.read(ctx)
	if err != nil {
		return false, time.Time{}, err
	}
	for _, o := range h.outagesUntil(now) {
		at = at.Add(time.Duration(max(0, o.To-max(o.From, last.UnixMilli()))) * time.Millisecond)
	}
	return !now.Before(at), at, nil
}
