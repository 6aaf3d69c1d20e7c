package skald

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file measures the delays of alarms. An agent cannot check in while the relay is down, so delays are measured in
// uptime.

// alarmClock measures how long the relay has been up, and is the clock by which alarms are timed.
// Each sweep advances it by the time since the last one, which is called a tick, unless that looks like
// an outage or a clock that was set. So neither makes an alarm early, and a clock that is set back does
// not delay one. It stands still while no alarm is armed or repeats.
type alarmClock struct {
	// up is the current reading, and outageEnd the reading at the end of the last outage.
	up, outageEnd time.Duration
	// at is the time of the last tick.
	at time.Time
}

const (
	// maxTick is the most that a tick advances the clock. Sweeps are a minute apart.
	maxTick = 90 * time.Second
	// outageGap is the time between two sweeps from which the relay counts as having been down.
	outageGap = 150 * time.Second
	// maxGrace is how long an agent has to check in after an outage, if the delay is not shorter.
	maxGrace = 15 * time.Minute
)

// The sweeper finds the alarms through an entry for alarmGroup that is always due. The first alarm creates it, so a
// relay without alarms reads nothing for them.
const alarmGroup = "skald/alarms"

var (
	alwaysDue = time.Unix(0, 0)
	clockKey  = table.Key{Partition: alarmPartition, Sort: clockItem}
)

// entrySort returns the beginning of the sort key of a schedule entry, so that entries sort by when they are due.
func entrySort(due time.Duration) string {
	return fmt.Sprintf("%s%016d", entryPrefix, due.Milliseconds())
}

func clockFrom(it table.Item) alarmClock {
	return alarmClock{
		up:        time.Duration(it.Attrs[clockUp].Num()) * time.Millisecond,
		outageEnd: time.Duration(it.Attrs[clockOutageEnd].Num()) * time.Millisecond,
		at:        time.UnixMilli(it.Attrs[clockAt].Num()),
	}
}

func (c alarmClock) putOp(cond table.Cond) table.Op {
	return table.Op{Action: table.Put, Key: clockKey, Conds: []table.Cond{cond}, Set: table.Attrs{
		clockUp:        table.Number(c.up.Milliseconds()),
		clockOutageEnd: table.Number(c.outageEnd.Milliseconds()),
		clockAt:        table.Number(c.at.UnixMilli()),
	}}
}

// deadlineAfter returns the reading at which a delay that starts now is certain to have passed. It adds
// maxTick because the next tick may include time from before now.
func (c alarmClock) deadlineAfter(delay time.Duration) time.Duration { return c.up + maxTick + delay }

// readingAt returns the reading at a time during the sweep that has made the last tick.
func (c alarmClock) readingAt(now time.Time) time.Duration {
	return c.up + min(max(now.Sub(c.at), 0), maxTick)
}

// inGrace reports whether the last outage is too recent for an alarm with this delay to fire.
func (c alarmClock) inGrace(delay time.Duration) bool { return c.up-c.outageEnd < min(delay, maxGrace) }

// advanced is the clock after a tick. A gap above longestGap is an outage.
func (c alarmClock) advanced(now time.Time, longestGap time.Duration) alarmClock {
	now = now.Truncate(time.Millisecond) // as it is stored
	gap := now.Sub(c.at)
	c.at = now
	if gap < 0 || gap > longestGap {
		c.outageEnd = c.up // a clock that was set back may hide an outage
		return c
	}
	c.up += min(gap, maxTick)
	return c
}

// readOrStartClock reads the alarm clock, and creates it for the relay's first alarm. It also makes sure that the
// sweeper visits alarmGroup.
func (al *alarms) readOrStartClock(ctx context.Context) (alarmClock, error) {
	it, found, err := al.deps.Find(ctx, clockKey, "the alarm clock")
	if err != nil {
		return alarmClock{}, err
	}
	sweeperEntry := core.DueOp(alwaysDue, alarmGroup)
	if !found {
		first := alarmClock{at: al.deps.Now()}
		return first, al.deps.Table.Transact(ctx, []table.Op{first.putOp(table.IfAbsent()), sweeperEntry})
	}
	clock := clockFrom(it)
	// The sweeper of an older release deletes the entry, as it may during a deployment, and the clock then stands still.
	if al.deps.Now().Sub(clock.at).Abs() > outageGap {
		_, err = al.deps.Table.Write(ctx, sweeperEntry)
	}
	return clock, err
}

// noneDue is what tick returns in place of a sort key if this sweep has nothing to fire.
const noneDue = ""

// tick advances the alarm clock. It returns the sort key below which entries are due, or noneDue.
//
// The binary's first sweep comes soon after its start, when agents have not had time to connect again. So it fires
// only what was already due. It also treats a shorter gap as an outage, because its gap does not include the usual
// minute between sweeps.
func (al *alarms) tick(ctx context.Context) (_ alarmClock, dueBefore string, _ error) {
	hasTicked := al.ticked.Swap(true)
	isFirst := !hasTicked && !al.deps.Distributed
	// The clock sorts before the schedule, so one query reads it and the first entry.
	items, err := table.QueryAll(ctx, al.deps.Table, table.Query{Partition: alarmPartition, Limit: 2})
	if err != nil {
		return alarmClock{}, noneDue, fmt.Errorf("failed to read the alarm clock: %w", err)
	}
	if len(items) < 2 || isRenewal(items[1]) { // nothing in the schedule is timed by this clock
		return alarmClock{}, noneDue, nil
	}
	last := clockFrom(items[0])
	clock := last.advanced(al.deps.Now(), outageGap)
	dueBefore = entrySort(clock.up)
	if isFirst {
		clock = last.advanced(al.deps.Now(), maxTick)
		dueBefore = entrySort(last.up)
	}
	_, err = al.deps.Table.Write(ctx, clock.putOp(table.IfEqual(clockAt, items[0].Attrs[clockAt])))
	if sometimes.True(errors.Is(err, table.ErrCondition), "skald: another sweeper has advanced the alarm clock") {
		return clock, noneDue, nil // another sweeper has ticked, and fires what is due
	}
	if err != nil {
		return clock, noneDue, fmt.Errorf("failed to advance the alarm clock: %w", err)
	}
	if items[1].Key.Sort >= dueBefore {
		return clock, noneDue, nil
	}
	return clock, dueBefore, nil
}
