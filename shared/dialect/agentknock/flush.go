package agentknock

import (
	"context"
	"errors"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// A flush posts what waits for a device, as far as the window of its connection allows (window.go). It runs when the
// device connects (drain.go), when an ack frees a slot, and from a timer when slots time out.
//
// The flags of a message's slot (outstanding) say what a flush does with that message:
//
//	slot          meaning                                  what a flush does
//	none          The message has not been posted on this  It reserves an Unsure slot and posts the message, if that
//	              connection.                              fits and no earlier message is blocked.
//	Unsure        The slot is reserved, but its handler    The flush that has posted the message clears the flag in
//	              may be slow to post, or may have died.   its next round. Any other flush posts a copy.
//	without flag  The message waits for its ack.           Nothing.
//	Repeat        A handler wanted to post a copy, and     It posts the copy if that fits, and the slot is then Unsure.
//	              found no room.
//	Late          The ack is overdue, so the slot takes    It deprioritizes the exchange in the table, and sets Noted.
//	              no room in the window.
//	Late, Noted   The exchange is deprioritized.           Nothing.
//
// A late slot can also be Unsure or Repeat. A copy takes a slot of its own, as a control frame does. In every state the
// message's ack deletes the slot. So does a flush, if the slot is older than ackTimeout and its message no longer waits.

// flush posts the waiting control frames, then the messages in the order of acceptance, then the deprioritized ones.
// When nothing is left, it finishes the drain. The device is locked.
func (ob *outbox) flush(ctx context.Context, c *core.Conn, s *session) error {
	f := flusher{ob: ob, conn: c, session: s, keys: s.keys(), revoked: make(revocations), posted: make(map[scope]bool), timer: c.DrainDue}
	for {
		again, err := f.round(ctx)
		if err != nil || !again {
			return err
		}
	}
}

// flusher holds what the rounds of one flush share.
type flusher struct {
	ob      *outbox
	conn    *core.Conn
	session *session
	keys    deviceKeys
	revoked revocations
	posted  map[scope]bool // the messages that this flush has posted
	// timer is the time for which this flush was scheduled, in Unix milliseconds. It is 0 if no timer has started the
	// flush, and once a round has saved the window.
	timer int64
}

// flushPlan is what one round of a flush is going to post. All of it has slots in the window.
type flushPlan struct {
	control  []string
	messages [][]outgoing // grouped by exchange
	// caughtUp says that nothing is left which must precede caught_up.
	caughtUp bool
	// caughtUpAt is set if only messages of low priority hold caught_up back. It is when they stop doing so.
	caughtUpAt time.Time
}

func (p flushPlan) empty() bool { return len(p.control) == 0 && len(p.messages) == 0 }

// round reads the state, reserves slots, saves the window and posts. It reports whether another round is needed.
//
// The slots are saved before anything is posted, so that a concurrent handler counts them. A handler that dies in between
// leaves slots whose messages were never posted. So a slot is Unsure until the next round of the same flush, and any
// other flush posts such a message again.
func (f *flusher) round(ctx context.Context) (again bool, err error) {
	ob := f.ob
	m, err := ob.store.loadDevice(ctx, f.keys)
	if err != nil || m == nil || m.Conn != f.conn.ID {
		return false, err // a deleted device needs no flush, and a newer connection has its own
	}
	// The counters are read before the index, so that finishDrain notices every exchange that this round has not seen.
	u, err := ob.store.loadUsage(ctx, f.keys)
	if err != nil {
		return false, err
	}
	w, err := ob.loadWindow(ctx, f.conn.ID)
	if err != nil {
		return false, err
	}
	plan, err := f.plan(ctx, w)
	if err != nil {
		return false, err
	}
	if err := ob.scheduleFlush(ctx, w, plan.caughtUpAt); err != nil {
		return false, err
	}
	// A handler sends a timer's job first, and then saves the timer in the window. If the job ran in between and wrote
	// nothing, the window would name a timer that never fires, and no other would be set. So a timer's job always writes,
	// and that handler has to try again.
	startedByTimer := f.timer != 0
	err = ob.windows.save(ctx, w, startedByTimer)
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: another handler wrote the window") {
		return true, nil // nothing is posted yet, so the next round plans again with that handler's slots
	}
	if err != nil {
		return false, err
	}
	f.timer = 0

	err = f.post(ctx, m, plan)
	switch {
	case errors.Is(err, gateway.ErrGone):
		return false, ob.deps.Sessions.ScheduleLeave(ctx, m) // takes the device offline, so that it gets a push
	case err != nil:
		return false, err
	case !plan.empty():
		return true, nil // the next round records that these messages were posted
	case !plan.caughtUp || m.Open():
		return false, nil // an ack or the timer continues the drain, or it has ended before
	}
	return ob.finishDrain(ctx, f.conn, f.session, m, u)
}

// plan frees the slots whose time is over, and reserves slots in w for what can be posted now.
func (f *flusher) plan(ctx context.Context, w *window) (flushPlan, error) {
	if w.Timer == f.timer { // this is the timer's job, so the timer has fired whatever the clock says
		w.Timer = 0
	}
	entries, err := f.ob.store.listOpen(ctx, f.keys)
	if err != nil {
		return flushPlan{}, err
	}
	w.dropEnded(entries, f.ob.deps.Now())
	if err := f.persistLate(ctx, w); err != nil {
		return flushPlan{}, err
	}
	w.finishProbe()

	var p flushPlan
	p.control = w.dequeueControl()
	if p.messages, err = f.reserveWaiting(ctx, w, entries); err != nil {
		return flushPlan{}, err
	}
	p.caughtUp = p.empty() && len(w.Queued) == 0 && !w.NormalBlocked
	if p.caughtUp && w.OthersBlocked && !f.session.Drain.CaughtUp {
		// Blocked pairings and late messages delay caught_up by controlTimeout at most.
		if age := f.ob.deps.Now().Sub(f.conn.At); age >= 0 && age < controlTimeout {
			p.caughtUp = false
			p.caughtUpAt = f.conn.At.Add(controlTimeout)
		}
	}
	return p, nil
}

// persistLate deprioritizes the exchanges of the messages that are late in w. The window ends with its connection, and
// the next connection must not begin with the messages that the device could not handle.
func (f *flusher) persistLate(ctx context.Context, w *window) error {
	for i := range w.Frames {
		o := &w.Frames[i]
		if !o.Late || o.Noted {
			continue
		}
		if err := f.ob.deprioritize(ctx, f.keys, o.ID, o.Kind); err != nil {
			return err
		}
		o.Noted = true
	}
	return nil
}

// reserveWaiting reserves slots for the waiting messages that fit, and returns them grouped by exchange. It records in w
// which classes of message still wait.
func (f *flusher) reserveWaiting(ctx context.Context, w *window, entries []indexEntry) (batch [][]outgoing, _ error) {
	w.NormalBlocked = len(w.Queued) > 0
	w.OthersBlocked = false
	// Take the exchanges of normal priority first, and the deprioritized ones in a second pass.
	for _, behind := range []bool{false, true} {
		for _, e := range entries {
			if e.behind != behind {
				continue
			}
			messages, err := f.reserveExchange(ctx, w, e)
			if err != nil {
				return nil, err
			}
			if len(messages) > 0 {
				batch = append(batch, messages)
			}
		}
	}
	return batch, nil
}

// reserveExchange is reserveWaiting for one exchange. If both its request and its completion wait, it returns both or neither.
func (f *flusher) reserveExchange(ctx context.Context, w *window, e indexEntry) (messages []outgoing, _ error) {
	waiting := e.kinds(f.ob.deps.Now())
	if len(waiting) == 0 {
		return nil, nil
	}
	for _, k := range waiting {
		of := scope{Client: e.client, Request: e.id, Kind: k}
		if o := w.find(e.id, k); o != nil && f.posted[of] {
			o.Unsure = false // an earlier round has posted it
		}
		messages = append(messages, outgoing{scope: of, address: e.address})
	}
	// A message that has not been posted on this connection, or may not have been, is due unless an earlier one is
	// blocked. Any other is due only if somebody has asked for a repeat.
	first := w.find(e.id, waiting[0])
	unposted := first == nil || sometimes.True(first.Unsure, "agentknock: a message may not have been posted")
	due := (unposted && !w.NormalBlocked) || (!unposted && w.repeatRequested(e.id, waiting))
	if !due {
		return nil, nil
	}
	deliverable, err := f.ob.store.isDeliverable(ctx, f.keys, f.revoked, e)
	if err != nil || !deliverable {
		return nil, err
	}
	reserved := w.tryReserveExchange(e, waiting, unposted)
	if !reserved {
		return nil, nil
	}
	return messages, nil
}

// tryReserveExchange reserves Unsure slots for the waiting messages of an exchange, and reports whether there was room.
// If not, it records that they wait. unposted says that the device may not have been sent the first of them.
// A message that has a slot already takes a second one for its copy; see reserveRepeat.
func (w *window) tryReserveExchange(e indexEntry, waiting []kind, unposted bool) bool {
	c := classOf(e.address, e.behind)
	hasSlot := w.find(e.id, waiting[0]) != nil
	switch {
	case !hasSlot && !w.fits(int64(len(waiting)), c, e.bytes):
		w.block(c)
		return false
	case hasSlot && !w.repeatFits(len(waiting)):
		w.OthersBlocked = true
		w.NormalBlocked = w.NormalBlocked || unposted // no message may overtake one that the device may not have received
		return false
	case hasSlot:
		// Even an Unsure message needs a second slot: the handler that reserved the first may only be slow.
		w.reserveRepeat(e.id, waiting...)
		w.find(e.id, waiting[0]).Unsure = true
	}
	for _, k := range waiting {
		if w.find(e.id, k) == nil {
			w.add(outstanding{ID: e.id, Kind: k, Class: c, Size: int(e.bytes) / len(waiting), Unsure: true})
		}
	}
	return true
}

// post posts the frames of a plan to the device m.
func (f *flusher) post(ctx context.Context, m *core.Member, plan flushPlan) error {
	ob := f.ob
	if err := ob.postControl(ctx, m.Conn, plan.control); err != nil {
		return err
	}
	if len(plan.messages) > 0 {
		ob.deps.Waker.WatchAnswer(ctx, m, pingMark) // a device that then stops answering pings gets a push
	}
	for _, messages := range plan.messages {
		// On Lambda the client may not have its ack yet, which must precede the receipt; see ack_order.go.
		if err := ob.repeatClientAcks(ctx, f.keys, messages); err != nil {
			return err
		}
		for _, p := range messages {
			if err := ob.postPayload(ctx, m.Conn, f.keys, p); err != nil {
				return err
			}
			f.posted[p.scope] = true
		}
	}
	return nil
}

// deprioritize moves an exchange behind the others, if its message of kind k still waits.
func (ob *outbox) deprioritize(ctx context.Context, keys deviceKeys, id string, k kind) error {
	return ob.deps.retry(ctx, "deprioritize an exchange of device "+short(keys.device), func() error {
		x, err := ob.store.loadExchange(ctx, keys, id, assumeNotRevoked)
		if err != nil || x == nil || !x.Live() || x.of(k) != Accepted || x.Behind {
			return err
		}
		after := x.nextVersion()
		after.Behind = true
		return ob.store.commit(ctx, &step{deviceKeys: keys, before: x, after: after})
	})
}

// scheduleFlush sets the window's timer: it schedules a job that flushes, and notes its time in w. The job runs at
// w.nextFlushAt(), or at the time latest if that is set and earlier. Nothing is scheduled if an earlier job is pending.
func (ob *outbox) scheduleFlush(ctx context.Context, w *window, latest time.Time) error {
	at := w.nextFlushAt()
	if !latest.IsZero() {
		at = min(at, latest.UnixMilli())
	}
	if at == never || (w.Timer > w.now && w.Timer <= at) {
		return nil
	}
	w.Timer = max(at, w.now)
	return ob.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: w.conn}, time.UnixMilli(w.Timer))
}
