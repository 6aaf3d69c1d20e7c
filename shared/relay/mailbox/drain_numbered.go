package mailbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// This file posts the backlog of a member that acknowledges; see acks.go. Such a peer restores the order of its frames
// and drops repeated ones. So where each post is a network call, several can be under way at once.

// parallelPoster is a front for which parallel posts to one connection save time.
type parallelPoster interface {
	ParallelPosts(gateway.Conn) int
}

// maxParallelFrame is the largest frame that is posted beside others. Every front can carry it, so no frame names a
// predecessor that is then dropped for its size.
const maxParallelFrame = 16 << 10

// parallelPosts returns how many posts to a connection may be under way at once.
func (b *Mailbox) parallelPosts(c gateway.Conn) int {
	if front, ok := b.deps.Front.(parallelPoster); ok {
		return front.ParallelPosts(c)
	}
	return 1
}

// postPageNumbered posts entries until the pacer is full. gone reports that c has been closed or replaced. Otherwise
// one acknowledgement timeout is scheduled for all that were posted, even if a later post has failed.
func (b *Mailbox) postPageNumbered(ctx context.Context, c *core.Conn, m recipient, entries []*entry, pace *pacer) (gone bool, failed error) {
	var w ackWatch
	advance := func(e *entry) { // notes that e has been posted
		c.Drain.Posted = e.seq
		w.Last = e.seq
		if e.wantsPush(b.deps.Now()) {
			w.Stored = e.seq
			w.Message = e.pushJobData(m)
		}
		pace.postedForAck(e.seq, len(e.frame.Data))
	}
	width := b.parallelPosts(m.Conn)
	for len(entries) > 0 {
		if !pace.fits(len(entries[0].frame.Data)) {
			pace.setFull()
			break
		}
		if parallel := nextParallel(entries, width, pace.bytesLeft()); len(parallel) > 1 {
			posted := b.poster.postParallel(ctx, m, parallel, c.Drain.Posted)
			for _, e := range parallel[:posted] {
				advance(e)
			}
			if posted < len(parallel) {
				width = 1 // the rest go one by one, so the front retries each, and postSingly handles its error
			}
			entries = entries[posted:]
			continue
		}
		var posted bool
		posted, gone, failed = b.postSingly(ctx, c, m, entries[0])
		if gone || failed != nil {
			break
		}
		if posted {
			advance(entries[0])
		}
		entries = entries[1:]
	}
	if !w.awaitsAck() || gone {
		return gone, failed
	}
	return false, errors.Join(failed, b.poster.watchAck(ctx, m, w))
}

// nextParallel returns the leading entries that may be posted at once: at most width small stored messages, whose total
// size does not exceed bytes.
func nextParallel(entries []*entry, width, bytes int) []*entry {
	for i, e := range entries {
		bytes -= len(e.frame.Data)
		isSmallMessage := e.isStored() && len(e.frame.Data) <= maxParallelFrame
		if i == width || bytes < 0 || !isSmallMessage {
			return entries[:i]
		}
	}
	return entries
}

// postParallel posts entries at once, each with a single try. after is the predecessor of the first. It returns how
// many precede the first failure. The caller posts the others again, including those that have succeeded behind that
// failure.
func (po *poster) postParallel(ctx context.Context, m recipient, parallel []*entry, after int64) int {
	succeeded := make([]bool, len(parallel))
	var posts sync.WaitGroup
	for i, e := range parallel {
		msg := po.dialect.Numbered(e.frame, e.seq, after).Message(noMark)
		msg.Droppable = true // a front that is throttled must not retry all of them
		posts.Go(func() {
			outcome, err := po.deps.Front.Post(ctx, m.Conn, msg)
			succeeded[i] = err == nil && outcome != gateway.Dropped
		})
		after = e.seq
	}
	posts.Wait()
	if failure := slices.Index(succeeded, false); failure >= 0 {
		parallel = parallel[:failure]
	}
	for _, e := range parallel {
		po.deps.Trail.Add(ctx, m.logEntry(e, trail.Posted))
	}
	return len(parallel)
}

// postSingly posts the next entry of a backlog, or discards one that cannot be delivered.
func (b *Mailbox) postSingly(ctx context.Context, c *core.Conn, m recipient, e *entry) (posted, gone bool, _ error) {
	if e.isForSuccessorOf(c) {
		return false, true, nil
	}
	if e.isForOtherConn(m.Conn) {
		return false, false, b.discard(ctx, m, e)
	}
	switch err := b.poster.postNumbered(ctx, m, e, c.Drain.Posted); {
	case errors.Is(err, gateway.ErrTooLarge):
		return false, false, b.discard(ctx, m, e)
	case errors.Is(err, gateway.ErrGone):
		return false, true, b.deps.Sessions.ScheduleLeave(ctx, m.Member)
	case err != nil:
		return false, false, fmt.Errorf("failed to post from a queue: %w", err)
	}
	return true, false, nil
}

// discard deletes an entry that belongs to an earlier connection, or is too large for the front. Acknowledgements are
// cumulative, so the next one would otherwise count the entry as delivered. A member that does not acknowledge confirms
// single entries, so postEntry can leave a large one in its queue.
func (b *Mailbox) discard(ctx context.Context, m recipient, e *entry) error {
	if !e.isStored() {
		if err := b.reportUndelivered(ctx, m, e); err != nil {
			return err
		}
		_, err := b.queues.removeUnlogged(ctx, m, e)
		return err
	}
	err := b.deps.Table.Transact(ctx, m.dropOps(e.mark()))
	if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a frame that is too large went before it was dropped") {
		return nil // another drain or an eviction has deleted it, and has counted it
	}
	if err != nil {
		return fmt.Errorf("failed to drop a frame that is too large: %w", err)
	}
	b.queues.logDropped(ctx, m.Member, tooLargeForFront, 1)
	return nil
}

// skipToTail tells a peer that acknowledges that the end of its queue will not come. gone reports that the connection
// has closed.
//
// A drain has posted up to entry 5, and entries 6 and 7 have expired or were dropped. Once the member is open, the next
// frame names the tail, 7, as its predecessor. The peer would hold that frame back and wait for 7 in vain. So the drain
// posts an empty frame with the number 7.
func (b *Mailbox) skipToTail(ctx context.Context, c *core.Conn, m recipient) (gone bool, _ error) {
	if !m.Acknowledges() || m.lastUnacked() <= c.Drain.Posted {
		return false, nil
	}
	err := b.poster.postEmpty(ctx, m, m.tail(), c.Drain.Posted)
	if errors.Is(err, gateway.ErrGone) {
		b.deps.Sessions.ReportLost(ctx, m.Member)
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to post the end of a queue: %w", err)
	}
	return false, nil
}
