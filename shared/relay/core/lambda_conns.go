package core

import (
	"context"
	"net/netip"
	"time"

	"blindpost/internal/util/memo"
	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A write for every counted frame would be the most expensive part of handling it. So a process
// counts in memory while the limit is far off, and writes every eighth frame. Its own count is
// exact; another process that takes over within the minute may let up to seven more frames pass.
// The count may be too low, but never too high: a refused live message is lost.
const (
	saveEvery  = 8
	batchFrom  = 4 * saveEvery // smaller limits are counted exactly
	maxUnsaved = 1 << 16       // connections
)

// mayStayUnsaved reports whether the write for the nth frame of a window can be skipped. unwritten is the number of
// frames that would then be counted only in memory. From half of the limit on, every frame is written.
func mayStayUnsaved(limit, n, unwritten int64) bool {
	return limit >= batchFrom && unwritten < saveEvery && n <= limit/2
}

// lambdaConns is the connRuntime of Lambda. The interface in runtime.go documents its methods. The stored record is
// authoritative. The memory of the process only holds changes that are not worth a write yet, and restore adds them to
// each record that is read.
type lambdaConns struct {
	env     *Env
	unsaved memo.Map[unsavedConn]
}

// unsavedConn is what this process has learned about a connection since it last wrote its record.
type unsavedConn struct {
	windows          [budgets]rate.Window // only the frames that are not in the record
	lastFrame        frameCount           // the part of windows that the last counted frame has added
	predecessorEnded bool                 // see lambda_order.go
	envelope         int64                // see Conn.LastEnvelope
}

// frameCount is how often one frame was counted against each budget.
type frameCount struct {
	id string
	n  [budgets]int64
}

func newLambdaConns(env *Env) *lambdaConns {
	return &lambdaConns{env: env, unsaved: memo.Map[unsavedConn]{Max: maxUnsaved}}
}

func (*lambdaConns) opened(gateway.Conn, netip.Addr) {}
func (*lambdaConns) address(gateway.Conn) netip.Addr { return netip.Addr{} }
func (l *lambdaConns) saved(id gateway.Conn)         { l.forget(id) }
func (l *lambdaConns) forget(id gateway.Conn)        { l.unsaved.Delete(string(id)) }

func (*lambdaConns) mayOpen(_ gateway.Conn, began, asked time.Time) bool {
	return gateway.MayOpen(began, asked)
}

func (l *lambdaConns) restore(c *Conn) {
	known := l.unsaved.Get(string(c.ID))
	for b, w := range known.windows {
		c.windows[b].Add(w)
	}
	c.envelope = max(c.envelope, known.envelope)
	if known.predecessorEnded {
		c.predecessor = ""
	}
}

// saveOp turns an unconditional Put into an Update. While this handler runs, the handler of another peer may post
// to the connection, and list that post in the record so that later activity confirms it. A Put would erase that
// attribute, and the message would stay unconfirmed.
func (*lambdaConns) saveOp(op table.Op) table.Op {
	if len(op.Conds) > 0 {
		return op // Connect has a condition because it creates the record, and then there is nothing to erase
	}
	op.Action = table.Update
	for _, name := range recOptional {
		if _, set := op.Set[name]; !set {
			op.Remove = append(op.Remove, name)
		}
	}
	return op
}

func (l *lambdaConns) cacheEnvelope(id gateway.Conn, number int64) {
	l.unsaved.Change(string(id), func(u *unsavedConn) { u.envelope = number })
}

func (l *lambdaConns) predecessorEnded(id gateway.Conn) {
	l.unsaved.Change(string(id), func(u *unsavedConn) { u.predecessorEnded = true })
}

func (l *lambdaConns) dropUnsavedCounts(id gateway.Conn) {
	if l.unsaved.Get(string(id)) == (unsavedConn{}) {
		return // Change would add an entry
	}
	l.unsaved.Change(string(id), func(u *unsavedConn) {
		u.windows = [budgets]rate.Window{}
		u.lastFrame = frameCount{}
	})
}

// uncountFrame keeps the counts of earlier frames. Otherwise a connection whose frames often fail would never collect
// enough of them for a write, and would have no limit.
func (l *lambdaConns) uncountFrame(c *Conn) {
	if last := l.unsaved.Get(string(c.ID)).lastFrame; last == (frameCount{}) || last.id != c.frame {
		return
	}
	l.unsaved.Change(string(c.ID), func(u *unsavedConn) {
		for b, n := range u.lastFrame.n {
			u.windows[b].N = max(0, u.windows[b].N-n)
		}
		u.lastFrame = frameCount{}
	})
}

// recordClose keeps the Disconnect from being taken for a close by the peer, which would confirm messages; see
// close.go.
func (*lambdaConns) recordClose(ctx context.Context, cs *Conns, id gateway.Conn) (*Conn, error) {
	ctx, cancel := withHalfTheTime(ctx)
	defer cancel()
	return cs.Update(ctx, id, table.Op{Set: table.Attrs{recClosed: table.Number(1)}})
}

func (l *lambdaConns) take(c *Conn, b budget, limit int64) (ok, save bool) {
	w := &c.windows[b]
	began := w.Start
	now := l.env.Now()
	withinLimit := w.Take(now, 1, limit)
	if !withinLimit {
		return false, false
	}
	c.counted = c.frame // so that Conns.take does not count a redelivery of this frame
	if limit < batchFrom {
		return true, true
	}
	unsaved := l.unsaved.Change(string(c.ID), func(u *unsavedConn) {
		// This process counted some frames, and another one has since begun a new minute. The record's window is then
		// running already, but the frames of the old minute must not be added to it.
		if !w.Start.Equal(began) || u.windows[b].Over(now) {
			u.windows[b].N = 0
		}
		u.windows[b].Start = w.Start
		u.windows[b].N++
		if u.lastFrame.id != c.frame {
			u.lastFrame = frameCount{id: c.frame}
		}
		u.lastFrame.n[b]++
	})
	return true, !mayStayUnsaved(limit, w.N, unsaved.windows[b].N)
}

// savesNextMessage reports whether counting the next message will write the record.
func (l *lambdaConns) savesNextMessage(c *Conn) bool {
	limit := l.env.Limits().MessagesPerMinute
	unwritten := l.unsaved.Get(string(c.ID)).windows[messageBudget].N
	return limit != 0 && !mayStayUnsaved(limit, c.windows[messageBudget].N+1, unwritten+1)
}

func (l *lambdaConns) budgetIn(c *Conn, b budget) time.Duration {
	return c.windows[b].Left(l.env.Now())
}
