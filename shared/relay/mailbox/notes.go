package mailbox

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/shared/base/memo"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// What is noted of posts that a front does not confirm; see signs.go.

const (
	// crossing is how long a frame may be under way from the front to a peer whose network
	// works: what the peer has sent before that is no sign that it got it.
	crossing = 2 * time.Second
	// signTime is how long the peer has to give a sign of life.
	signTime = 2 * time.Minute
	// ownPosts covers posts that are not noted: those of handlers that had read the member
	// before anything was to be confirmed.
	ownPosts = gateway.MaxHandlerTime
	// toldEvery is how often a process notes that it is about to post.
	toldEvery = 15 * time.Second
)

// note is what was posted to a connection at one time.
type note struct {
	name  string // its attribute in the record
	at    time.Time
	marks []uint64
}

// postNotes records posts that the front does not confirm.
type postNotes struct {
	core      deps
	lanes     *laneStore
	lastPosts memo.Map[time.Time] // by connection; see notePost
}

func newNote(at time.Time, marks []uint64) note {
	return note{recNote + strconv.FormatUint(marks[0], 36), at, marks}
}

func (n note) value() table.Value {
	words := []string{strconv.FormatInt(n.at.UnixMilli(), 36)}
	for _, mark := range n.marks {
		words = append(words, strconv.FormatUint(mark, 36))
	}
	return table.String(strings.Join(words, " "))
}

// notes are those of one connection, the oldest first.
type notes []note

func notesOf(c *core.Conn) (all notes) {
	c.EachKept(recNote, func(name string, v table.Value) {
		n := note{name: recNote + name}
		for i, word := range strings.Fields(v.Str()) {
			num, err := strconv.ParseUint(word, 36, 64)
			switch {
			case err != nil: // of another version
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
	slices.SortFunc(all, func(a, b note) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.marks[0], b.marks[0])) })
	return all
}

func (all notes) marks() (marks []uint64) {
	for _, n := range all {
		marks = append(marks, n.marks...)
	}
	return marks
}

// age is how long the oldest has waited; there is one. A time that lies ahead was written by a
// clock that was wrong: nobody knows how long ago that was.
func (all notes) age(now time.Time) time.Duration {
	if at := all[0].at; !at.After(now.Add(time.Second)) {
		return now.Sub(at)
	}
	return signTime
}

// lastPost is a time after all that we have posted to a connection and noted.
func lastPost(c *core.Conn) (last time.Time) {
	if v := c.Kept(recTold); v.Kind() != 0 {
		last = time.UnixMilli(v.Num()).Add(toldEvery)
	}
	for _, n := range notesOf(c) {
		if n.at.After(last) {
			last = n.at
		}
	}
	return last
}

// noteMarks notes that frames with marks were posted to the connection of m, and sees to it that
// somebody looks for a sign of life. first says that probably nobody does so yet.
func (pn *postNotes) noteMarks(ctx context.Context, m box, first bool, marks []uint64) error {
	n := newNote(pn.core.Now(), marks)
	set := table.Attrs{n.name: n.value()}
	if !first {
		before, err := pn.core.Conns.Update(ctx, m.Conn, table.Op{Set: set, Conds: []table.Cond{table.IfEqual(recCheck, table.Number(1))}})
		if err != nil || !sometimes.True(before == nil, "mailbox: no job looks for a sign of life") {
			return err
		}
	}
	// The job comes first: if we die in between, it finds nothing.
	if err := pn.core.Waker.ScheduleSignCheck(ctx, &core.Conn{ID: m.Conn, Group: m.Group, Member: m.Key}, n.at.Add(signTime), 0); err != nil {
		return err
	}
	set[recCheck] = table.Number(1)
	_, err := pn.core.Conns.Update(ctx, m.Conn, table.Op{Set: set})
	return err
}

// forgetMark takes a mark out of the notes of a connection.
func (pn *postNotes) forgetMark(ctx context.Context, id gateway.Conn, mark uint64) error {
	c, err := pn.core.Conns.Load(ctx, id)
	if err != nil || c == nil {
		return err
	}
	for _, n := range notesOf(c) {
		i := slices.Index(n.marks, mark)
		if i < 0 {
			continue
		}
		op := table.Op{Remove: []string{n.name}}
		if n.marks = slices.Delete(n.marks, i, i+1); len(n.marks) > 0 {
			op = table.Op{Set: table.Attrs{n.name: n.value()}}
		}
		_, err := pn.core.Conns.Update(ctx, id, op)
		return err
	}
	return nil
}

// notePost comes before each post to a connection on which something else waits for a sign of
// life: the post may look like one.
func (pn *postNotes) notePost(ctx context.Context, id gateway.Conn) error {
	if !pn.core.Distributed {
		return nil
	}
	now := pn.core.Now()
	if noteCovers(pn.lastPosts.Get(string(id)), now) {
		return nil
	}
	if _, err := pn.core.Conns.Update(ctx, id, table.Op{Set: table.Attrs{recTold: table.Number(now.UnixMilli())}}); err != nil {
		return err
	}
	pn.lastPosts.Put(string(id), now)
	return nil
}

// noteCovers reports whether the note of a post at one time also stands for a post now.
func noteCovers(noted, now time.Time) bool { return now.Sub(noted).Abs() < toldEvery }
