package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// tell posts frames without an ack of their own to a device, or keeps them until there is room.
// That the connection is gone is no error: its Disconnect follows.
func (d *Dialect) tell(ctx context.Context, c gateway.Conn, f relay.Frame) error {
	if err := d.tellOpen(ctx, c, f); !errors.Is(err, gateway.ErrGone) {
		return err
	}
	return nil
}

// tellOpen is tell, with the error gateway.ErrGone.
func (d *Dialect) tellOpen(ctx context.Context, c gateway.Conn, f relay.Frame) error {
	var now []string
	full := false
	err := d.changeWindow(ctx, c, func(w *window) bool {
		frame := string(f.Data)
		w.Owed = append(w.Owed, frame)
		now, full = w.take(), len(w.Owed) > maxOwed
		if isAnswer(frame) {
			w.startProbe()
		}
		return false
	})
	switch {
	case err != nil:
		return err
	case full: // it sends and does not read
		return d.close(ctx, c, gateway.CloseTryLater, "too many answers wait")
	}
	return d.postOwed(ctx, c, now)
}

// postOwed posts frames that have their places. What fails is owed again.
func (d *Dialect) postOwed(ctx context.Context, c gateway.Conn, frames []string) error {
	for i, text := range frames {
		_, err := d.core.Front().Post(ctx, c, gateway.Message{Data: []byte(text), Text: true})
		switch {
		case errors.Is(err, gateway.ErrGone):
			return err
		case err != nil:
			again := d.changeWindow(ctx, c, func(w *window) bool {
				w.Owed = append(slices.Clone(frames[i:]), w.Owed...)
				return false
			})
			return errors.Join(fmt.Errorf("failed to post: %w", err), again)
		}
	}
	return d.noteAcks(ctx, c, frames)
}

// handled notes that a device has acked a message, by whatever frame. It reports whether there
// may be room now for what waits.
func (d *Dialect) handled(ctx context.Context, c gateway.Conn, id string, k kind) (goOn bool, err error) {
	err = d.changeWindow(ctx, c, func(w *window) bool {
		goOn = w.ack(id, k) && w.blocked()
		return false
	})
	return goOn, err
}

// offer gives a message a place on the connection of a device, and reports whether it is to be
// posted now. Otherwise flow posts it when there is room, or it was posted before and is not to be
// posted again.
func (d *Dialect) offer(ctx context.Context, c gateway.Conn, x *record, k kind, again bool) (post bool, err error) {
	err = d.changeWindow(ctx, c, func(w *window) bool {
		post = w.offer(outstanding{ID: x.ID, Kind: k, Class: classOf(x.Address, x.Behind), Size: int(x.Sizes[k])}, again)
		// A flow that has looked before must look again, so that it does not find that nothing
		// waits any more.
		return !post
	})
	return post, err
}

func classOf(address string, late bool) class {
	switch {
	case late:
		return behind
	case address != "":
		return ofStranger
	}
	return ordinary
}

// flow posts to a device what waits for it, as far as there is room: frames without an ack of
// their own, then messages in the order of acceptance, then those that were late before. When
// nothing waits any more, the device is caught up and gets messages as they come. The device is
// held. Messages get their places before they are posted, so that a handler beside this one
// counts them; one that dies in between leaves them unsure, and its second run posts them. That
// takes more places, because the first one may only be slow.
func (d *Dialect) flow(ctx context.Context, c *relay.Conn, s *session) error {
	h, known := s.keys(), make(revocations)
	posted, timer := make(map[scope]bool), c.DrainDue
	for {
		m, err := d.device(ctx, h)
		if err != nil || m == nil || m.Conn != c.ID {
			return err
		}
		// Read before the entries: an exchange accepted after this fails the condition in
		// opened.
		u, err := d.loadUsage(ctx, h)
		if err != nil {
			return err
		}
		w, err := d.loadWindow(ctx, c.ID)
		if err != nil {
			return err
		}
		if w.Timer == timer { // this is its job, whatever the clock says
			w.Timer = 0
		}
		entries, err := d.entries(ctx, h)
		if err != nil {
			return err
		}
		if err := d.noteLate(ctx, h, w, entries); err != nil {
			return err
		}
		w.finishProbe()
		owed := w.take()
		batch, err := d.choose(ctx, h, w, entries, known, posted)
		if err != nil {
			return err
		}
		idle := len(owed) == 0 && len(batch) == 0
		done := idle && len(w.Owed) == 0 && !w.Waits
		var restUntil time.Time
		if done && w.Rest && !s.Drain.CaughtUp {
			// What waits for the shares of strangers and of late messages holds up the rest
			// for a moment only.
			if age := d.core.Now().Sub(c.At); age >= 0 && age < bareTime {
				done, restUntil = false, c.At.Add(bareTime)
			}
		}
		if err := d.goOnLater(ctx, w, restUntil); err != nil {
			return err
		}
		// The job of a timer always writes: its sender may not have noted the timer yet, and
		// must not do so now.
		if err := d.saveWindow(ctx, w, timer != 0); sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: another handler wrote the window") {
			continue
		} else if err != nil {
			return err
		}
		timer = 0
		err = d.postOwed(ctx, c.ID, owed)
		if err == nil {
			err = d.postBatch(ctx, m, h, batch, posted)
		}
		switch {
		case errors.Is(err, gateway.ErrGone):
			d.core.ReportLost(ctx, m)
			return nil
		case err != nil:
			return err
		case !idle:
			continue
		case !done || m.Open():
			return nil
		}
		if done, err := d.opened(ctx, c, s, m, u); err != nil || done {
			return err
		}
	}
}

// noteLate has exchanges remember that a message of theirs is late, for the next connection. It
// takes messages out that wait no more and that their device has not acked in time.
func (d *Dialect) noteLate(ctx context.Context, h deviceKeys, w *window, entries []entry) error {
	waits := make(map[scope]bool)
	for _, e := range entries {
		for _, k := range e.kinds(d.core.Now()) {
			waits[scope{Request: e.id, Kind: k}] = true
		}
	}
	w.Frames = slices.DeleteFunc(w.Frames, func(o outstanding) bool {
		return o.ID != "" && !waits[scope{Request: o.ID, Kind: o.Kind}] && w.now-o.At >= lateTime.Milliseconds()
	})
	for i := range w.Frames {
		o := &w.Frames[i]
		if !o.Late || o.Noted {
			continue
		}
		if err := d.putBehind(ctx, h, o.ID, o.Kind); err != nil {
			return err
		}
		o.Noted = true
	}
	return nil
}

// choose gives messages that wait their places, as far as there is room, and returns what is to
// be posted, by exchange. posted are those that this handler has posted.
func (d *Dialect) choose(ctx context.Context, h deviceKeys, w *window, entries []entry, known revocations, posted map[scope]bool) (batch [][]parcel, _ error) {
	w.Waits, w.Rest = len(w.Owed) > 0, false
	for _, late := range []bool{false, true} {
		for _, e := range entries {
			if e.behind != late {
				continue
			}
			parcels, err := d.chooseOf(ctx, h, w, e, known, posted)
			if err != nil {
				return nil, err
			}
			if len(parcels) > 0 {
				batch = append(batch, parcels)
			}
		}
	}
	return batch, nil
}

// chooseOf is choose for one exchange. A request and a completion that wait both go together: to
// post the completion alone is left to whoever learns that the device has the request.
func (d *Dialect) chooseOf(ctx context.Context, h deviceKeys, w *window, e entry, known revocations, posted map[scope]bool) (parcels []parcel, _ error) {
	all := e.kinds(d.core.Now())
	if len(all) == 0 {
		return nil, nil
	}
	for _, k := range all {
		of := scope{Client: e.client, Request: e.id, Kind: k}
		if o := w.find(e.id, k); o != nil && posted[of] {
			o.Unsure = false
		}
		parcels = append(parcels, parcel{scope: of, address: e.address})
	}
	first := w.find(e.id, all[0])
	fresh := first == nil || sometimes.True(first.Unsure, "agentknock: a message may not have been posted")
	if fresh && w.Waits || !fresh && !w.asked(e.id, all) {
		return nil, nil
	}
	if skip, err := d.skips(ctx, h, known, e); err != nil || skip {
		return nil, err
	}
	if first != nil {
		if !w.repeat(e.id, all...) {
			w.Waits = w.Waits || fresh // nothing overtakes what the device may not have
			return nil, nil
		}
		w.find(e.id, all[0]).Unsure = true
	}
	c := classOf(e.address, e.behind)
	if first == nil && !w.fits(int64(len(all)), c, e.bytes) {
		w.Waits = w.Waits || c == ordinary
		w.Rest = w.Rest || c != ordinary
		return nil, nil
	}
	for _, k := range all {
		if w.find(e.id, k) == nil {
			w.add(outstanding{ID: e.id, Kind: k, Class: c, Size: int(e.bytes) / len(all), Unsure: true})
		}
	}
	return parcels, nil
}

// postBatch posts messages that have their places.
func (d *Dialect) postBatch(ctx context.Context, m *relay.Member, h deviceKeys, batch [][]parcel, posted map[scope]bool) error {
	if len(batch) > 0 {
		d.core.WatchAnswer(ctx, m, answerMark)
	}
	for _, parcels := range batch {
		if err := d.ackBefore(ctx, h, parcels); err != nil {
			return err
		}
		for _, p := range parcels {
			if _, err := d.postPayload(ctx, m.Conn, h, p); err != nil {
				return err
			}
			posted[p.scope] = true
		}
	}
	return nil
}

// putBehind puts an exchange behind the others, if a message of it still waits.
func (d *Dialect) putBehind(ctx context.Context, h deviceKeys, id string, k kind) error {
	return retry("put a message behind the others", func() error {
		x, err := d.loadExchange(ctx, h, id, false)
		if err != nil || x == nil || !x.Live() || x.of(k) != Accepted || x.Behind {
			return err
		}
		y := x.next()
		y.Behind = true
		return d.write(ctx, &step{deviceKeys: h, before: x, after: y})
	})
}

// opened posts caught_up, and then opens the device for messages as they come, on condition that
// no exchange was accepted since u was read. It reports false if one was.
func (d *Dialect) opened(ctx context.Context, c *relay.Conn, s *session, m *relay.Member, u usage) (bool, error) {
	if !s.Drain.CaughtUp {
		switch err := d.tellOpen(ctx, c.ID, caughtUpFrame()); {
		case errors.Is(err, gateway.ErrGone):
			d.core.ReportLost(ctx, m)
			return true, nil
		case err != nil:
			return true, err
		}
		s.Drain.CaughtUp = true
	}
	err := d.core.Table().Transact(ctx, []table.Op{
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
		return false, fmt.Errorf("failed to open a device: %w", err)
	}
	return true, d.saveSession(ctx, c, s)
}
