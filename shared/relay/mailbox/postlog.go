package mailbox

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/util/memo"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file keeps the evidence for activity.go in a connection's record: which entries were posted and when, and when
// the relay last posted anything else. The latter is needed because the front may report the relay's own post as
// activity of the peer.

const (
	// maxTransit is how long a frame may take from the front to a peer whose network works. Earlier
	// activity of the peer does not show that it has got the frame.
	maxTransit = 2 * time.Second
	// activityTimeout is how long the peer has to show activity before it gets a push.
	activityTimeout = 2 * time.Minute
	// ownPostMargin covers posts that are not recorded. A handler reads a member with nothing to confirm, and so
	// sees no need to record its post. Another handler then posts a stored message. The first handler's post can
	// follow that one by as long as a handler may run.
	ownPostMargin = gateway.MaxHandlerTime
	// ownPostInterval is how often, at most, a process records that it is about to post to one connection.
	ownPostInterval = 15 * time.Second
)

// postRecord lists the marks of the entries that were posted to a connection at one time. It is one attribute of the
// connection's record, named after its first mark. The value is the time and the marks, in base 36.
type postRecord struct {
	name  string // its attribute in the record
	at    time.Time
	marks []uint64
}

// postLog writes the post records, and the time of other posts.
type postLog struct {
	deps      deps
	queues    *queueStore
	lastPosts memo.Map[time.Time] // by connection; see recordOwnPost
}

func newPostRecord(at time.Time, marks []uint64) postRecord {
	return postRecord{recPosted + strconv.FormatUint(marks[0], 36), at, marks}
}

func (n postRecord) value() table.Value {
	words := []string{strconv.FormatInt(n.at.UnixMilli(), 36)}
	for _, mark := range n.marks {
		words = append(words, strconv.FormatUint(mark, 36))
	}
	return table.String(strings.Join(words, " "))
}

// postRecords are the post records of one connection, oldest first.
type postRecords []postRecord

func postRecordsOf(c *core.Conn) (all postRecords) {
	c.EachKept(recPosted, func(name string, v table.Value) {
		n := postRecord{name: recPosted + name}
		for i, word := range strings.Fields(v.Str()) {
			num, err := strconv.ParseUint(word, 36, 64)
			switch {
			case err != nil: // written by another version
			case i == 0:
				n.at = time.UnixMilli(int64(num))
			default:
				n.marks = append(n.marks, num)
			}
		}
		if len(n.marks) > 0 {
			all = append(all, n)
		}
	})
	slices.SortFunc(all, func(a, b postRecord) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.marks[0], b.marks[0])) })
	return all
}

func (all postRecords) marks() (marks []uint64) {
	for _, n := range all {
		marks = append(marks, n.marks...)
	}
	return marks
}

// age returns the age of the oldest record. all must not be empty. A time in the future was written
// by a wrong clock, so its age is unknown and it counts as overdue.
func (all postRecords) age(now time.Time) time.Duration {
	if at := all[0].at; !at.After(now.Add(time.Second)) {
		return now.Sub(at)
	}
	return activityTimeout
}

// lastPost returns an upper bound on the time of our last recorded post to a connection.
func lastPost(c *core.Conn) (last time.Time) {
	if v := c.Kept(recOwnPost); v.Kind() != 0 {
		last = time.UnixMilli(v.Num()).Add(ownPostInterval)
	}
	for _, n := range postRecordsOf(c) {
		if n.at.After(last) {
			last = n.at
		}
	}
	return last
}

// mayHaveCheck is the value of expectNoCheck for a caller that cannot tell.
const mayHaveCheck = false

// recordSent handles stored messages and notices whose post has returned gateway.Sent. On Lambda it records them, so
// that later activity confirms them. One process infers nothing, and confirms them at once. expectNoCheck is as for
// record.
func (pl *postLog) recordSent(ctx context.Context, m recipient, expectNoCheck bool, marks ...uint64) error {
	if pl.deps.Distributed {
		return pl.record(ctx, m, expectNoCheck, marks)
	}
	return pl.queues.confirm(ctx, m.Group, m.Key, m.MailboxID, marks)
}

// record writes a post record for the connection of m, and makes sure that an activity check is scheduled.
// expectNoCheck says that there is probably no check yet. It only saves the write that would find that out.
func (pl *postLog) record(ctx context.Context, m recipient, expectNoCheck bool, marks []uint64) error {
	n := newPostRecord(pl.deps.Now(), marks)
	set := table.Attrs{n.name: n.value()}
	if !expectNoCheck {
		// If a check is scheduled, this one write is enough.
		before, err := pl.deps.Conns.Update(ctx, m.Conn, table.Op{Set: set, Conds: []table.Cond{table.IfEqual(recCheckScheduled, table.Number(1))}})
		if err != nil || !sometimes.True(before == nil, "mailbox: no job looks for activity") {
			return err
		}
	}
	// The job is sent before the write. If this handler dies in between, the job finds nothing to do. In the other
	// order, the record would claim a check that never comes, and no later post would schedule one.
	if err := pl.deps.Waker.ScheduleActivityCheck(ctx, &core.Conn{ID: m.Conn, Group: m.Group, Member: m.Key}, n.at.Add(activityTimeout), notSilentYet); err != nil {
		return err
	}
	set[recCheckScheduled] = table.Number(1)
	_, err := pl.deps.Conns.Update(ctx, m.Conn, table.Op{Set: set})
	return err
}

// forgetMark takes a mark out of the post records of a connection, after its entry was deleted without activity.
func (pl *postLog) forgetMark(ctx context.Context, id gateway.Conn, mark uint64) error {
	c, err := pl.deps.Conns.Load(ctx, id)
	if err != nil || c == nil {
		return err
	}
	for _, n := range postRecordsOf(c) {
		i := slices.Index(n.marks, mark)
		if i < 0 {
			continue
		}
		op := table.Op{Remove: []string{n.name}}
		n.marks = slices.Delete(n.marks, i, i+1)
		if len(n.marks) > 0 {
			op = table.Op{Set: table.Attrs{n.name: n.value()}}
		}
		_, err := pl.deps.Conns.Update(ctx, id, op)
		return err
	}
	return nil
}

// recordOwnPost records that the relay is about to post to a connection with unconfirmed posts, so
// that the post is not mistaken for activity of the peer.
func (pl *postLog) recordOwnPost(ctx context.Context, id gateway.Conn) error {
	if !pl.deps.Distributed {
		return nil
	}
	now := pl.deps.Now()
	if recordCovers(pl.lastPosts.Get(string(id)), now) {
		return nil
	}
	if _, err := pl.deps.Conns.Update(ctx, id, table.Op{Set: table.Attrs{recOwnPost: table.Number(now.UnixMilli())}}); err != nil {
		return err
	}
	pl.lastPosts.Put(string(id), now)
	return nil
}

// recordCovers reports whether the post that was recorded at one time also stands for a post now. lastPost adds
// ownPostInterval to the recorded time for that reason.
func recordCovers(recorded, now time.Time) bool { return now.Sub(recorded).Abs() < ownPostInterval }

// beforePost must be called before each direct post to m. If m has frames that only later activity can confirm, it
// records the post, which could otherwise be mistaken for such activity.
func (pl *postLog) beforePost(ctx context.Context, m recipient) error {
	if !m.hasUnconfirmed() || m.Acknowledges() {
		return nil
	}
	return pl.recordOwnPost(ctx, m.Conn)
}
