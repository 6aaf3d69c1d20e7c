package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Posts to a device are flow-controlled by a window (window.go). Each frame occupies a slot in it
// until the device is known to have handled the frame. A message is late if the device has not acked
// it in time. Late messages and initial pairings have a lower priority than the others.

// When a device connects, a job drains its backlog: push_registration, the waiting messages in the
// order of acceptance, then caught_up. Acks and timers continue the drain when the window is full,
// see flush. Until it ends, a new request is only stored; a completion is posted as soon as
// push_registration has been.

// takesMessages reports whether the device's connection gets messages as they arrive. Earlier
// versions recorded that in attrTakes.
func takesMessages(m *core.Member) bool { return m.Open() || m.Attr(attrTakes).Num() == m.Epoch }

// greeted reports whether push_registration was posted to the device's connection.
func greeted(m *core.Member) bool { return m.Attr(attrGreeted).Num() == m.Epoch }

// Drain greets a device and posts the messages that wait for it.
func (d *Dialect) Drain(ctx context.Context, c *core.Conn) error {
	s, err := sessionOf(c)
	if err != nil {
		return err
	}
	if gone, err := d.outbox.greet(ctx, c, s); err != nil || gone {
		return err
	}
	return d.outbox.flush(ctx, c, s)
}

// greet posts the push_registration frame, which must be the first on a device's connection. Both the
// drain job and the handler of a device's frame call it, with the device locked, and only the first
// call posts. It reports true if the connection is gone. After the greeting, completions and receipts
// are posted directly. The drain reads after that write, so it finds every earlier message.
func (ob *outbox) greet(ctx context.Context, c *core.Conn, s *session) (gone bool, err error) {
	if s.Drain.Greeted {
		return false, nil
	}
	m, err := ob.store.loadDevice(ctx, s.keys())
	switch {
	case err != nil || m == nil:
		return true, err
	case m.Conn != c.ID:
		return true, ob.deps.Conns.CloseReplacedLate(ctx, c)
	}
	looked := ob.deps.Now()
	_, err = ob.deps.Front.Post(ctx, c.ID, pushFrame(pushState(m)).Message(0))
	switch err = ob.deps.Conns.Unopened(err, c.ID, c.At, looked); {
	case errors.Is(err, gateway.ErrGone):
		return true, ob.deps.Sessions.ScheduleLeave(ctx, m)
	case err != nil:
		return false, fmt.Errorf("greet connection %s: %w", c.ID, err)
	}
	err = ob.store.updateDevice(ctx, m, core.MemberChange{Attrs: map[string]table.Value{attrGreeted: table.Number(m.Epoch)}})
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a device changed during its greeting") {
		return true, ob.deps.Conns.CloseReplacedLate(ctx, c)
	}
	if err != nil {
		return false, err
	}
	s.Drain.Greeted = true
	return false, ob.saveSession(ctx, c, s)
}

func (ob *outbox) saveSession(ctx context.Context, c *core.Conn, s *session) error {
	if err := s.put(c); err != nil {
		return err
	}
	return ob.deps.Conns.Save(ctx, c)
}

// recordAck frees the slot of a message that the device has acked or responded to, and reports whether
// waiting frames may fit now.
func (ob *outbox) recordAck(ctx context.Context, c gateway.Conn, id string, k kind) (unblocked bool, err error) {
	err = ob.updateWindow(ctx, c, func(w *window) bool {
		if w.shared && k == completion {
			w.keepEarlyAck(id)
		}
		unblocked = w.ack(id, k) && w.blocked()
		return false
	})
	return unblocked, err
}

// reserve reserves a slot for a message, and reports whether to post it now. If not, flush posts it
// later, or it was already posted.
func (ob *outbox) reserve(ctx context.Context, c gateway.Conn, x *record, p outgoing) (post bool, err error) {
	slot := outstanding{ID: x.ID, Kind: p.Kind, Class: classOf(x.Address, x.Behind), Size: int(x.Sizes[p.Kind]), Unsure: p.besideDrain}
	err = ob.updateWindow(ctx, c, func(w *window) bool {
		post = w.tryReserve(slot, p.again)
		// Force a write, so that a concurrent flush conflicts and finds the waiting message.
		return !post
	})
	return post, err
}

func classOf(address string, late bool) class {
	switch {
	case late:
		return classLate
	case address != "":
		return classPairing
	}
	return classNormal
}

// flush posts what waits for a device, as far as the window allows: control frames, then messages in the
// order of acceptance, then deprioritized ones. When nothing is left, the device is caught up. The
// device is locked. Slots are reserved before posting, so that a concurrent handler counts them. If a
// handler dies in between, its messages stay Unsure and a retry posts them in new slots, because the
// first run may only be slow.
func (ob *outbox) flush(ctx context.Context, c *core.Conn, s *session) error {
	keys := s.keys()
	known := make(revocations)
	posted := make(map[scope]bool)
	timer := c.DrainDue
	// Each round reads the state, reserves slots, saves the window and posts. The loop ends when a
	// round has nothing to post, unless a new exchange arrived just before the switch to live
	// delivery.
	for {
		m, err := ob.store.loadDevice(ctx, keys)
		if err != nil || m == nil || m.Conn != c.ID {
			return err
		}
		// Read before the entries: an exchange accepted after this fails the condition in markCaughtUp.
		u, err := ob.store.loadUsage(ctx, keys)
		if err != nil {
			return err
		}
		w, err := ob.loadWindow(ctx, c.ID)
		if err != nil {
			return err
		}
		if w.Timer == timer { // this is the timer's job, so the timer has fired whatever the clock says
			w.Timer = 0
		}
		entries, err := ob.store.listOpen(ctx, keys)
		if err != nil {
			return err
		}
		if err := ob.persistLate(ctx, keys, w, entries); err != nil {
			return err
		}
		w.finishProbe()
		queued := w.dequeueControl()
		batch, err := ob.selectBatch(ctx, keys, w, entries, known, posted)
		if err != nil {
			return err
		}
		idle := len(queued) == 0 && len(batch) == 0
		done := idle && len(w.Queued) == 0 && !w.NormalBlocked
		var othersUntil time.Time
		if done && w.OthersBlocked && !s.Drain.CaughtUp {
			// Blocked pairings and late messages delay caught_up by controlTimeout at most.
			if age := ob.deps.Now().Sub(c.At); age >= 0 && age < controlTimeout {
				done = false
				othersUntil = c.At.Add(controlTimeout)
			}
		}
		if err := ob.scheduleFlush(ctx, w, othersUntil); err != nil {
			return err
		}
		// A timer's job always writes, so that a sender that has not yet stored the timer fails.
		if err := ob.windows.save(ctx, w, timer != 0); sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: another handler wrote the window") {
			continue
		} else if err != nil {
			return err
		}
		timer = 0
		err = ob.postControl(ctx, c.ID, queued)
		if err == nil {
			err = ob.postBatch(ctx, m, keys, batch, posted)
		}
		switch {
		case errors.Is(err, gateway.ErrGone):
			return ob.deps.Sessions.ScheduleLeave(ctx, m)
		case err != nil:
			return err
		case !idle:
			continue
		case !done || m.Open():
			return nil
		}
		if done, err := ob.markCaughtUp(ctx, c, s, m, u); err != nil || done {
			return err
		}
	}
}

// persistLate deprioritizes the exchanges of late messages, for the next connection. It frees the slots
// of timed-out messages that no longer wait.
func (ob *outbox) persistLate(ctx context.Context, keys deviceKeys, w *window, entries []entry) error {
	waits := make(map[scope]bool)
	for _, e := range entries {
		for _, k := range e.kinds(ob.deps.Now()) {
			waits[scope{Request: e.id, Kind: k}] = true
		}
	}
	w.Frames = slices.DeleteFunc(w.Frames, func(o outstanding) bool {
		return o.ID != "" && !waits[scope{Request: o.ID, Kind: o.Kind}] && w.now-o.At >= ackTimeout.Milliseconds()
	})
	for i := range w.Frames {
		o := &w.Frames[i]
		if !o.Late || o.Noted {
			continue
		}
		if err := ob.deprioritize(ctx, keys, o.ID, o.Kind); err != nil {
			return err
		}
		o.Noted = true
	}
	return nil
}

// selectBatch reserves slots for waiting messages and returns them, grouped by exchange. posted are
// those that this handler has already posted.
func (ob *outbox) selectBatch(ctx context.Context, keys deviceKeys, w *window, entries []entry, known revocations, posted map[scope]bool) (batch [][]outgoing, _ error) {
	w.NormalBlocked = len(w.Queued) > 0
	w.OthersBlocked = false
	// Take the exchanges of normal priority first, and the deprioritized ones in a second pass.
	for _, late := range []bool{false, true} {
		for _, e := range entries {
			if e.behind != late {
				continue
			}
			messages, err := ob.selectMessages(ctx, keys, w, e, known, posted)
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

// selectMessages is selectBatch for one exchange. A waiting request and completion go together: only the
// handler of the request's ack posts a completion alone.
func (ob *outbox) selectMessages(ctx context.Context, keys deviceKeys, w *window, e entry, known revocations, posted map[scope]bool) (messages []outgoing, _ error) {
	all := e.kinds(ob.deps.Now())
	if len(all) == 0 {
		return nil, nil
	}
	for _, k := range all {
		of := scope{Client: e.client, Request: e.id, Kind: k}
		if o := w.find(e.id, k); o != nil && posted[of] {
			o.Unsure = false
		}
		messages = append(messages, outgoing{scope: of, address: e.address})
	}
	first := w.find(e.id, all[0])
	// fresh means that the message has not been posted on this connection, or may not have been. Other
	// messages are posted only if a repetition was requested.
	fresh := first == nil || sometimes.True(first.Unsure, "agentknock: a message may not have been posted")
	if (fresh && w.NormalBlocked) || (!fresh && !w.repeatRequested(e.id, all)) {
		return nil, nil
	}
	if skip, err := ob.store.shouldSkip(ctx, keys, known, e); err != nil || skip {
		return nil, err
	}
	if first != nil {
		if !w.reserveRepeat(e.id, all...) {
			w.NormalBlocked = w.NormalBlocked || fresh // no message may overtake one that the device may not have received
			return nil, nil
		}
		w.find(e.id, all[0]).Unsure = true
	}
	c := classOf(e.address, e.behind)
	if first == nil && !w.fits(int64(len(all)), c, e.bytes) {
		w.NormalBlocked = w.NormalBlocked || c == classNormal
		w.OthersBlocked = w.OthersBlocked || c != classNormal
		return nil, nil
	}
	for _, k := range all {
		if w.find(e.id, k) == nil {
			w.add(outstanding{ID: e.id, Kind: k, Class: c, Size: int(e.bytes) / len(all), Unsure: true})
		}
	}
	return messages, nil
}

// postBatch posts messages that have their slots.
func (ob *outbox) postBatch(ctx context.Context, m *core.Member, keys deviceKeys, batch [][]outgoing, posted map[scope]bool) error {
	if len(batch) > 0 {
		ob.deps.Waker.WatchAnswer(ctx, m, answerMark)
	}
	for _, messages := range batch {
		if err := ob.repeatAcks(ctx, keys, messages); err != nil {
			return err
		}
		for _, p := range messages {
			if _, err := ob.postPayload(ctx, m.Conn, keys, p); err != nil {
				return err
			}
			posted[p.scope] = true
		}
	}
	return nil
}

// deprioritize moves an exchange behind the others, if its message of kind k still waits.
func (ob *outbox) deprioritize(ctx context.Context, keys deviceKeys, id string, k kind) error {
	return ob.deps.retry(ctx, "deprioritize an exchange of device "+short(keys.device), func() error {
		x, err := ob.store.loadExchange(ctx, keys, id, false)
		if err != nil || x == nil || !x.Live() || x.of(k) != Accepted || x.Behind {
			return err
		}
		after := x.nextVersion()
		after.Behind = true
		return ob.store.commit(ctx, &step{deviceKeys: keys, before: x, after: after})
	})
}

// markCaughtUp posts caught_up and switches the device to live delivery, on condition that no exchange
// was accepted since u was read. It reports false if one was.
func (ob *outbox) markCaughtUp(ctx context.Context, c *core.Conn, s *session, m *core.Member, u usage) (bool, error) {
	if !s.Drain.CaughtUp {
		switch err := ob.queueControl(ctx, c.ID, caughtUpFrame()); {
		case errors.Is(err, gateway.ErrGone):
			return true, ob.deps.Sessions.ScheduleLeave(ctx, m)
		case err != nil:
			return true, err
		}
		s.Drain.CaughtUp = true
	}
	err := ob.deps.Table.Transact(ctx, []table.Op{
		m.OpenOp(),
		{
			Action: table.Check, Key: s.keys().key(countersSort),
			Conds: []table.Cond{table.IfEqual(attrSeq, table.Number(u.Seq))},
		},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a message came before the device turned open") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("mark connection %s as caught up: %w", c.ID, err)
	}
	return true, ob.saveSession(ctx, c, s)
}
