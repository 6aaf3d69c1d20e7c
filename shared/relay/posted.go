package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// API Gateway takes frames for a peer whose network has vanished, for minutes, and confirms
// none (gateway.Sent). So the record of a connection notes what was posted to it, by its
// marks, and a later sign of life confirms it, as a pong does elsewhere:
//
//   - a frame of the peer, or its own close, that has come at least crossing after the post;
//   - GetConnection, which a check asks two minutes after the first post of a burst, once
//     for all of them. It counts only what no post of ours can explain, because a post may
//     count as activity there [unverified]: the last activity must lie later than all that
//     we have posted to the connection, by ownPosts. So where every post moves that time and
//     no ping of the peer does, only frames count.
//
// What a check finds without a sign causes a push; see [Keeper].Unheard. What is not
// confirmed when the connection ends waits for the next one, in its place. A note is written
// after the post, so what a handler has posted that died may come twice.

const (
	// crossing is how long a frame may be under way from the front to a peer whose network
	// works: what the peer has sent before that is no sign that it got it.
	crossing = 2 * time.Second
	// signTime is how long the peer has to give a sign of life.
	signTime = 2 * time.Minute
	// ownPosts covers posts that are not noted: those of handlers that had read the member
	// before anything was to be confirmed.
	ownPosts = gateway.MaxHandlerTime
)

// NotePosted notes that frames with marks were posted to the connection of m by a front that
// confirms nothing, and sees to it that somebody looks for a sign of life. first says that
// probably nobody does so yet.
func (r *Relay) NotePosted(ctx context.Context, m *Member, first bool, marks ...uint64) error {
	n := newNote(r.now(), marks)
	op := table.Op{Action: table.Update, Key: connKey(m.Conn), Set: table.Attrs{n.name: n.value()}}
	if !first {
		op.Conds = []table.Cond{table.IfEqual(recCheck, table.Number(1))}
		defer r.recordsWritten.Add(1)
		_, err := r.table.Write(ctx, op)
		if err == nil {
			return nil
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: no job looks for a sign of life") {
			return fmt.Errorf("failed to note what was posted: %w", err)
		}
	}
	// The job comes first: if we die in between, it finds nothing.
	if err := r.sendJobAt(ctx, jobSilent, "", jobBody{Group: m.Group, Member: m.Key, Conn: m.Conn}, n.at.Add(signTime)); err != nil {
		return err
	}
	op.Set[recCheck] = table.Number(1)
	return r.changeConn(ctx, m.Conn, op)
}

// Unconfirmed are the marks of what waits for a sign of life of a connection, the oldest first.
func (c *Conn) Unconfirmed() (marks []uint64) {
	for _, n := range c.posted {
		marks = append(marks, n.marks...)
	}
	return marks
}

// ForgetPosted takes a mark out of the notes of a connection.
func (r *Relay) ForgetPosted(ctx context.Context, id gateway.Conn, mark uint64) error {
	c, err := r.LoadConn(ctx, id)
	if err != nil || c == nil {
		return err
	}
	for _, n := range c.posted {
		i := slices.Index(n.marks, mark)
		if i < 0 {
			continue
		}
		op := table.Op{Remove: []string{n.name}}
		if n.marks = slices.Delete(n.marks, i, i+1); len(n.marks) > 0 {
			op = table.Op{Set: table.Attrs{n.name: n.value()}}
		}
		return r.changeConn(ctx, id, op)
	}
	return nil
}

// heard confirms what was posted to a connection long enough before a sign of life. One that
// lies ahead is none: by which clock it is later than a post, nobody knows. The member behind
// the connection is held.
func (r *Relay) heard(ctx context.Context, c *Conn, at time.Time) error {
	if c.memberLeft || at.After(r.now().Add(crossing)) {
		return nil
	}
	var marks []uint64
	var op table.Op
	for _, n := range c.posted {
		if n.at.Add(crossing).Before(at) {
			for _, mark := range n.marks {
				if !slices.Contains(marks, mark) { // it was posted twice
					marks = append(marks, mark)
				}
			}
			op.Remove = append(op.Remove, n.name)
		}
	}
	if len(op.Remove) == 0 {
		return nil
	}
	if k := r.keeper(c.Group); k != nil {
		if err := k.Confirmed(ctx, c, marks); err != nil {
			return err
		}
	}
	if c.ahead != nil && c.ahead.to == c.Member {
		c.ahead = nil // it writes to itself, and its mailbox has more room now
	}
	c.posted = c.posted[len(op.Remove):]
	return r.changeConn(ctx, c.ID, op)
}

// hungUp is heard for a connection that its peer has closed. A front without close codes
// reports some code for what we have closed too; then it says nothing about the peer.
func (r *Relay) hungUp(ctx context.Context, c *Conn, e gateway.DisconnectEvent) error {
	byPeer := e.Code == gateway.CloseNormal || e.Code == gateway.CloseNoStatus
	if !r.distributed || !byPeer || c.closed || len(c.posted) == 0 {
		return nil
	}
	m, err := r.GetMember(ctx, c.Group, c.Member)
	if err != nil || m == nil || m.Conn != c.ID { // it was replaced, and closed by us
		return err
	}
	return r.heard(ctx, c, e.At)
}

// Close closes a connection with a member behind it. Where a front has no close codes, its
// report of the end must not be taken for a close of the peer.
func (r *Relay) Close(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	if r.distributed {
		if err := r.changeConn(ctx, id, table.Op{Set: table.Attrs{recClosed: table.Number(1)}}); err != nil {
			return err
		}
	}
	err := r.front.Close(ctx, id, code, reason)
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close: %w", err)
	}
	return nil
}

// lookForSign looks whether a connection has given a sign of life since something was posted
// to it.
func (r *Relay) lookForSign(ctx context.Context, b jobBody) error {
	c, release, err := r.HoldConn(ctx, b.Conn)
	if err != nil {
		return err
	}
	defer release()
	if c == nil || !c.Joined() || c.memberLeft {
		return nil
	}
	if len(c.posted) > 0 {
		s, err := r.front.Stat(ctx, c.ID)
		if errors.Is(err, gateway.ErrGone) {
			r.ReportLost(ctx, &Member{Group: c.Group, Key: c.Member, Conn: c.ID})
			return nil
		}
		if err != nil {
			return err
		}
		if s.LastActiveAt.After(c.LastPost().Add(ownPosts)) {
			// Another handler may have posted since the record was read.
			if c, err = r.LoadConn(ctx, c.ID); err != nil || c == nil {
				return err
			}
		}
		if s.LastActiveAt.After(c.LastPost().Add(ownPosts)) {
			if err := r.heard(ctx, c, s.LastActiveAt); err != nil {
				return err
			}
		}
	}
	if len(c.posted) == 0 {
		// Somebody may post at this moment, and rely on this job.
		old, err := r.table.Write(ctx, table.Op{
			Action: table.Update, Key: connKey(c.ID), Conds: []table.Cond{table.IfExists()}, Remove: []string{recCheck},
		})
		r.recordsWritten.Add(1)
		if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a connection ended during a look") {
			return nil // it has ended
		}
		if err != nil {
			return fmt.Errorf("failed to end a look for a sign of life: %w", err)
		}
		if c.posted = notesFrom(old.Attrs); len(c.posted) == 0 {
			return nil
		}
		if err := r.changeConn(ctx, c.ID, table.Op{Set: table.Attrs{recCheck: table.Number(1)}}); err != nil {
			return err
		}
	}
	now := r.now()
	age := now.Sub(c.unheardSince(now))
	next, wait := max(signTime-age, time.Second), time.Duration(0)
	if age >= signTime {
		if k := r.keeper(c.Group); k != nil {
			if err := k.Unheard(ctx, c); err != nil {
				return err
			}
		}
		// Rarer and rarer: a frame or the end may come any time. Of what lies ahead nobody
		// knows the age, so the last wait counts too.
		next = max(age, signTime, 2*b.Wait)
		wait = next
	}
	return r.sendJobAt(ctx, jobSilent, "", jobBody{Group: c.Group, Member: c.Member, Conn: c.ID, Wait: wait}, now.Add(next))
}

// LastPost is a time after all that we have posted to a connection and noted.
func (c *Conn) LastPost() time.Time {
	last := c.told
	if !last.IsZero() {
		last = last.Add(toldEvery)
	}
	for _, n := range c.posted {
		if n.at.After(last) {
			last = n.at
		}
	}
	return last
}

// unheardSince is since when something waits for a sign of life of a connection; the zero
// time if nothing does. A time that lies ahead was written by a clock that was wrong: nobody
// knows how long ago that was.
func (c *Conn) unheardSince(now time.Time) time.Time {
	if len(c.posted) == 0 {
		return time.Time{}
	}
	if at := c.posted[0].at; !at.After(now.Add(time.Second)) {
		return at
	}
	return now.Add(-signTime)
}

// WakeUnheard asks for a push to a member whose connection, present or last, has given no sign
// of life since a frame, which is kept under a number, was posted to it.
func (r *Relay) WakeUnheard(ctx context.Context, m *Member, seq int64) error {
	if m.Token == "" {
		return nil
	}
	return r.sendJob(ctx, JobPush, "", jobBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn})
}

// noteWoken notes that a push was sent that WakeUnheard has asked for. If that fails, there
// may be one more.
func (r *Relay) noteWoken(ctx context.Context, m *Member, b jobBody) {
	if !r.distributed || b.Conn == "" {
		return
	}
	_, err := r.table.Write(ctx, m.WriteOp(table.Attrs{attrUnheard: table.Number(b.Seq)}, m.IfLane()))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member went during its push") {
		r.log.WarnContext(ctx, "failed to note a push", "error", err)
	}
}

// WokenUnheard is the number of the frame for which the last push was sent that WakeUnheard has
// asked for.
func (m *Member) WokenUnheard() int64 { return m.attrs[attrUnheard].Num() }

// WillPost comes before each post to a connection on which something else waits for a sign of
// life: the post may look like one.
func (r *Relay) WillPost(ctx context.Context, id gateway.Conn) error {
	if !r.distributed {
		return nil
	}
	now := r.now()
	if r.tolds.recent(id, now) {
		return nil
	}
	if err := r.changeConn(ctx, id, table.Op{Set: table.Attrs{recTold: table.Number(now.UnixMilli())}}); err != nil {
		return err
	}
	r.tolds.note(id, now)
	return nil
}
