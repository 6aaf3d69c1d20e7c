package limit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// On Lambda a refused frame costs as much as an accepted one, and counts towards the spending brake, which closes the relay
// for everybody. This file decides when a member that keeps sending such frames is shut out.
//
// A member has a leaky bucket for each limit, which its refusals fill. After an outage, a backlog is refused because it is
// handled too fast, although its sender has kept the limit. So a bucket leaks at the rate of its limit, and by the time at
// which the frames arrived. A sender that keeps a rate limit then fills at most two minutes' worth, which is a burst across
// two windows, however many of its frames are refused.

// Rule is a limit that can refuse a frame. Its value names the attribute of its bucket.
type Rule string

// The rules whose refusals are counted.
const (
	MessageRate Rule = "m"
	ControlRate Rule = "c"
	DailyQuota  Rule = "q"
)

const (
	// bucketMinutes is the size of a bucket, in minutes of its limit. minPerMinute keeps it above the 256 messages that the Go
	// library holds for one recipient, all of which a used-up quota refuses one by one.
	bucketMinutes = 5
	minPerMinute  = 60
	// fillSeconds is the shortest time in which a bucket fills. A client may send its whole queue after an absence. If that
	// could shut it out, each absence would cause the next.
	fillSeconds = 10
	// quotaLeak is how many refusals by a daily quota are harmless in a minute. An inbox of v0.16.0 repeats a refused live
	// message every 10 s, for ever.
	quotaLeak = 7.5
	// maxReordering is more than API Gateway delays a frame. A frame that is older than the last by more shows that the
	// clock was set back.
	maxReordering = 10 * time.Second
	// hastyPause is a pause between attempts to connect that the protocol's backoff soon exceeds.
	hastyPause = 45 * time.Second

	day = 24 * time.Hour
)

// absences are how long a member is shut out for its first, second and further offences of a day.
var absences = []time.Duration{time.Minute, 8 * time.Minute, time.Hour, 8 * time.Hour}

// Attributes of a member's record, which expires at midnight UTC. Times are in Unix milliseconds, and a Rule's bucket is in
// thousandths of a refusal.
const (
	attrArrived  = "t" // when the last counted frame arrived
	attrInSecond = "s" // how many were counted in that second
	attrOffences = "o"
	attrLastOut  = "l" // when the member was last shut out
	attrAttempts = "n" // its attempts to connect without a pause, while it was kept out
	attrAnswered = "a" // when the last of those got its refusal
)

// recordsOf is the partition of the records of a group's members.
func recordsOf(group string) string { return Partition + "refusals/" + group }

// Offenders counts the refusals of members, and shuts out those that have too many.
type Offenders struct {
	env     *core.Env
	members *core.Members
}

// NewOffenders makes Offenders.
func NewOffenders(env *core.Env, members *core.Members) *Offenders {
	return &Offenders{env: env, members: members}
}

// ShutOutUntil returns when m may return, and whether that is still to come.
func (o *Offenders) ShutOutUntil(m *core.Member) (time.Time, bool) {
	now := o.env.Now()
	until := clock.Bounded(timeOf(m.Kept(core.AttrShutOut)), now, day)
	return until, o.env.Distributed && now.Before(until)
}

// Refused counts a frame of c that a rule has refused. If the bucket is full, it shuts the member out, and calls closeConn.
// After an error, the next refusal does that again.
func (o *Offenders) Refused(ctx context.Context, c *core.Conn, rule Rule, arrived time.Time, closeConn func() error) error {
	record, err := o.read(ctx, c.Group, c.Member)
	if err != nil {
		return err
	}
	now := o.env.Now()
	lastOut := timeOf(record.Attrs[attrLastOut])
	if arrived.Before(lastOut) && lastOut.Sub(now) < maxReordering {
		return nil // the queue still has frames of the last offence, which must not cause the next
	}
	changed, isFull := o.fill(record.Attrs, rule, arrived)
	if changed == nil {
		return nil
	}
	if isFull {
		x := Offender{Group: c.Group, Member: c.Member, At: now, Offences: record.Attrs[attrOffences].Num() + 1}
		absence := absences[min(int(x.Offences), len(absences))-1]
		x.Until = core.Earliest(now.Add(absence), midnightAfter(now)) // the quotas and the allowance are renewed then
		if err := o.shutOut(ctx, x, closeConn); err != nil {
			return err
		}
		changed[string(rule)] = table.Number(0)
		changed[attrOffences] = table.Number(x.Offences)
		changed[attrLastOut] = table.Number(now.UnixMilli())
	}
	return o.write(ctx, record, changed)
}

// fill returns the attributes that one refusal changes, or nil if it does not count.
func (o *Offenders) fill(record table.Attrs, rule Rule, arrived time.Time) (changed table.Attrs, isFull bool) {
	limits := o.env.Limits()
	leaks := map[Rule]float64{MessageRate: float64(limits.MessagesPerMinute), ControlRate: float64(limits.ControlPerMinute), DailyQuota: quotaLeak}
	size := bucketMinutes * max(leaks[rule], minPerMinute)

	last := timeOf(record[attrArrived])
	if arrived.Before(last) && last.Sub(arrived) < maxReordering {
		arrived = last
	}
	inSecond := int64(1)
	if arrived.Unix() == last.Unix() {
		inSecond += record[attrInSecond].Num()
	}
	if float64(inSecond) > size/fillSeconds {
		return nil, false
	}
	changed = table.Attrs{attrArrived: table.Number(arrived.UnixMilli()), attrInSecond: table.Number(inSecond)}
	for r, leak := range leaks {
		level := max(float64(record[string(r)].Num())/1000-leak*arrived.Sub(last).Abs().Minutes(), 0)
		if r == rule {
			level++
			isFull = level > size
		}
		changed[string(r)] = table.Number(int64(1000 * level))
	}
	return changed, isFull
}

func (o *Offenders) shutOut(ctx context.Context, x Offender, closeConn func() error) error {
	m, err := o.members.Get(ctx, x.Group, x.Member)
	if err != nil || m == nil {
		return err
	}
	// The time is in the member's item, which each Auth reads anyway.
	if _, err := o.env.Table.Write(ctx, m.WriteOp(table.Attrs{core.AttrShutOut: table.Number(x.Until.UnixMilli())}, m.IfMailboxID())); err != nil {
		return fmt.Errorf("shut out %s: %w", m.Name(), err)
	}
	o.env.LogShutOut(ctx, m, x.Until)
	return errors.Join(closeConn(), o.list(ctx, x))
}

// IsHasty counts an attempt to connect of a member that is kept out, and reports whether it has made more than free attempts
// without a proper pause. Its refusal then has to wait until delay after c has opened.
func (o *Offenders) IsHasty(ctx context.Context, c *core.Conn, group, member string, free int64, delay time.Duration) (bool, error) {
	record, err := o.read(ctx, group, member)
	if err != nil {
		return false, err
	}
	attempts := int64(1)
	if c.At.Sub(timeOf(record.Attrs[attrAnswered])) < hastyPause {
		attempts += record.Attrs[attrAttempts].Num()
	}
	isHasty := attempts > free
	answered := o.env.Now()
	if isHasty {
		answered = c.At.Add(delay)
	}
	err = o.write(ctx, record, table.Attrs{attrAttempts: table.Number(attempts), attrAnswered: table.Number(answered.UnixMilli())})
	return isHasty && err == nil, err
}

// Pardon lets the members of a group return at once, and forgets their offences. It deletes no item, because the least
// policy for `admin resume` does not allow that.
func (o *Offenders) Pardon(ctx context.Context, group string) error {
	return o.clear(ctx, group, func(record table.Item) error { return o.pardonMember(ctx, group, record) })
}

func (o *Offenders) pardonMember(ctx context.Context, group string, record table.Item) error {
	m, err := o.members.Get(ctx, group, record.Key.Sort)
	if err != nil {
		return err
	}
	if m != nil && m.Kept(core.AttrShutOut).Kind() != 0 {
		op := m.WriteOp(nil, m.IfMailboxID())
		op.Remove = []string{core.AttrShutOut}
		_, err := o.env.Table.Write(ctx, op)
		if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "limit: a member went before its pardon") {
			return err
		}
	}
	return o.write(ctx, table.Item{Key: record.Key}, table.Attrs{attrLastOut: table.Number(record.Attrs[attrLastOut].Num())})
}

// Erase deletes all that is recorded about a group.
func (o *Offenders) Erase(ctx context.Context, group string) error {
	return o.clear(ctx, group, func(record table.Item) error { return o.deleteRecord(ctx, record) })
}

func (o *Offenders) deleteRecord(ctx context.Context, record table.Item) error {
	_, err := o.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: record.Key})
	return err
}

// clear calls each for the records of a group, and takes the group off the list.
func (o *Offenders) clear(ctx context.Context, group string, each func(record table.Item) error) error {
	if !o.env.Distributed {
		return nil
	}
	records, err := table.QueryAll(ctx, o.env.Table, table.Query{Partition: recordsOf(group)})
	for _, record := range records {
		err = errors.Join(err, each(record))
	}
	if err != nil {
		return fmt.Errorf("clear the refusals of %s: %w", core.ShortGroup(group), err)
	}
	return o.unlist(ctx, group)
}

func (o *Offenders) read(ctx context.Context, group, member string) (table.Item, error) {
	key := table.Key{Partition: recordsOf(group), Sort: member}
	record, _, err := o.env.Find(ctx, key, "a count of refusals")
	record.Key = key
	return record, err
}

// write replaces a record, because an update would revive the attributes of one that has expired. Of two handlers that
// write at once, one loses its count, which only delays a shut-out.
func (o *Offenders) write(ctx context.Context, record table.Item, changed table.Attrs) error {
	all := table.Attrs{}
	maps.Copy(all, record.Attrs)
	maps.Copy(all, changed)
	if _, err := o.env.Table.Write(ctx, table.Op{Action: table.Put, Key: record.Key, Set: all, Expires: midnightAfter(o.env.Now())}); err != nil {
		return fmt.Errorf("write a count of refusals: %w", err)
	}
	return nil
}

func midnightAfter(t time.Time) time.Time { return t.Truncate(day).Add(day) }

func timeOf(v table.Value) time.Time { return time.UnixMilli(v.Num()) }
