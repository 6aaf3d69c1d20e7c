package mailbox

import (
	"cmp"
	"context"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file is the flow control of a drain. It decides when the drain pauses, and how it resumes.

const (
	// A drain posts at most this much before it waits for the peer to confirm, so that a
	// long mailbox neither overruns the send buffer of a front nor piles up unconfirmed.
	// Where a front confirms nothing, the drain leaves the rest to a job after this much,
	// or this long: a handler must end before its time is over.
	paceFrames = 128
	paceBytes  = 1 << 20
	paceTime   = 5 * time.Second
)

// pacer counts what one run of a drain has posted.
type pacer struct {
	now       func() time.Time
	began     time.Time
	maxFrames int

	pending     load  // the posted frames for which a pong or an acknowledgement will come
	lastPending int64 // the seq of the newest of them, or 0 if there is none
	sent        load  // the other frames, for which the drain cannot wait
	full        bool  // the drain must pause
}

// load is an amount of posted frames.
type load struct{ frames, bytes int }

func (v *load) add(size int) {
	v.frames++
	v.bytes += size
}

// fills reports whether v has reached a limit.
func (p *pacer) fills(v load) bool { return v.frames >= p.maxFrames || v.bytes >= paceBytes }

// newPacer makes the pacer of a drain that begins now. frames replaces paceFrames unless it is 0.
func newPacer(now func() time.Time, frames int) *pacer {
	return &pacer{now: now, began: now(), maxFrames: cmp.Or(frames, paceFrames)}
}

// room is how many frames may be posted before the next pause, at most. It is the limit of a query, and never 0, which
// would mean no limit.
func (p *pacer) room() int { return max(1, p.maxFrames-p.pending.frames) }

// bytesLeft is how many bytes may be posted before the next pause.
func (p *pacer) bytesLeft() int { return paceBytes - p.pending.bytes }

// fits reports whether a frame of this size may be posted before the next pause. The first frame always fits.
func (p *pacer) fits(size int) bool {
	return !p.full && (p.pending.bytes == 0 || size <= p.bytesLeft())
}

// setFull makes the drain pause. The drain calls it when its next frame does not fit.
func (p *pacer) setFull() { p.full = true }

// posted counts a frame that was posted, and sets full if a limit is reached.
func (p *pacer) posted(seq int64, outcome gateway.Outcome, size int) {
	if outcome == gateway.Pending {
		p.pending.add(size)
		p.lastPending = seq
	} else {
		p.sent.add(size)
	}
	atLimit := p.fills(p.pending) || p.fills(p.sent)
	if atLimit || (p.sent.frames > 0 && p.isOutOfTime()) {
		p.setFull()
	}
}

// postedForAck is like posted, for a frame that the peer acknowledges. The time limit applies too,
// because a post may be a network call.
func (p *pacer) postedForAck(seq int64, size int) {
	p.posted(seq, gateway.Pending, size)
	if p.isOutOfTime() {
		p.setFull()
	}
}

func (p *pacer) isOutOfTime() bool { return p.now().Sub(p.began) >= paceTime }

// saveProgress saves how far a drain has come. If the pacer is full, it also arranges how the drain resumes: with the
// confirmation of the last pending frame, or in a job if no confirmation will come.
func (b *Mailbox) saveProgress(ctx context.Context, c *core.Conn, p *pacer) error {
	if p.full {
		c.Drain.AwaitedSeq = p.lastPending
	}
	if err := b.deps.Conns.SaveDrain(ctx, c); err != nil {
		return err
	}
	if p.full && !isPaused(c) {
		// The job gets only the ID. With c.At it would take c for a connection that may still be opening.
		return b.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: c.ID}, immediately)
	}
	return nil
}

// isPaused reports whether the drain of c waits for the confirmation of entry c.Drain.AwaitedSeq.
func isPaused(c *core.Conn) bool { return c.Drain.AwaitedSeq != 0 }
