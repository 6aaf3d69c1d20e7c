package agentknock

import (
	"cmp"
	"slices"
	"time"

	"blindpost/shared/gateway"
)

// This file is the flow control of a device's connection. The app buffers a fixed number of unhandled frames, and
// disconnects on overflow. Its pongs say nothing about its progress, so each connection has a window of slots. Every
// frame takes a slot, and a message's slot is freed by its ack.
//
// Frames other than messages have no ack of their own, and are called control frames. The app handles frames in order,
// so an ack also frees the control frames before it.
//
// A message is late if the device has not acked it within ackTimeout. It then frees its slot, so that a message which the
// app cannot handle does not block the others. Late messages and initial pairings have a lower priority than the rest.

const (
	// controlTimeout is how long a control frame holds its slot, unless a later frame is confirmed.
	controlTimeout = 10 * time.Second
	// ackTimeout is how long an unacked message holds its slot while others are acked.
	ackTimeout = time.Minute
	// windowBytes limits the total size of outstanding messages. A single message is always allowed.
	windowBytes = 1 << 20
	// maxQueued is how many control frames may wait for a slot.
	maxQueued = 512
)

// class says which part of the window a message may use.
type class uint8

const (
	classNormal  class = iota
	classPairing       // of an initial pairing
	classLate          // a message that the device once failed to ack in time
	classes
)

// outstanding is the slot of a frame that was posted to a device, or is about to be.
type outstanding struct {
	At int64 `json:"t"` // in Unix milliseconds
	// ID and Kind are empty for a control frame.
	ID    string `json:"i,omitempty"`
	Kind  kind   `json:"k,omitempty"`
	Class class  `json:"c,omitempty"`
	Size  int    `json:"s,omitempty"`
	// Unsure is set for a message that has its slot, but may not have been posted.
	Unsure bool `json:"u,omitempty"`
	// Repeat is set for a message that waits for a slot to be posted again.
	Repeat bool `json:"g,omitempty"`
	// Late is set once a message has timed out, and Noted once exchangeRecord.Behind of its exchange says so.
	Late  bool `json:"l,omitempty"`
	Noted bool `json:"n,omitempty"`
	// Answer is set for the answer to an operation of the device; see probe.go.
	Answer bool `json:"a,omitempty"`
	// CompletionAcked is set for a request whose completion the device has acked; see swapped_acks.go.
	CompletionAcked bool `json:"e,omitempty"`
}

func (o *outstanding) isControl() bool { return o.ID == "" }

func (o *outstanding) is(id string, k kind) bool { return o.ID == id && o.Kind == k }

// window is the flow-control state of one device connection. Its JSON tags define the stored form.
type window struct {
	// Frames are in the order in which they were posted.
	Frames []outstanding `json:"f,omitempty"`
	// Queued are the control frames that wait for a slot, oldest first.
	Queued []string `json:"o,omitempty"`
	// NormalBlocked is set while a message of classNormal waits for a slot, and blocks all later ones.
	// OthersBlocked is the same for the other classes and for repeats.
	NormalBlocked bool `json:"w,omitempty"`
	OthersBlocked bool `json:"r,omitempty"`
	// Acked is the time of the last ack, TimedOut of the last timeout without any ack (see lateAt), and
	// Timer of the next drain job; in Unix milliseconds.
	Acked    int64 `json:"a,omitempty"`
	TimedOut int64 `json:"p,omitempty"`
	Timer    int64 `json:"j,omitempty"`
	// PostedAcks are checksums of the acks that were posted, until their receipts are; see ack_order.go.
	PostedAcks []uint32 `json:"k,omitempty"`
	// ProbeEnd is when a device that keeps waiting for a queued answer is assumed to have handled the
	// earlier ones, in Unix milliseconds, or 0; see probe.go.
	ProbeEnd int64 `json:"q,omitempty"`
	// Pipelines is set once the device has sent an operation while it waited for an answer; see probe.go.
	Pipelines bool `json:"s,omitempty"`

	// Not stored; set by loadWindow.
	conn        gateway.Conn
	distributed bool  // handlers in other processes post too, as on Lambda
	limit       int64 // number of slots; 0 means no limit
	now         int64 // in Unix milliseconds

	// What the windowStore has loaded, by which its save detects a concurrent one.
	original any    // the window in memory
	version  int64  // the version of the item
	read     []byte // the JSON in the item, to skip a write that changes nothing
}

// applyTimeouts drops the control frames that have timed out, and marks overdue messages as late.
// A time in the future, after the clock was set back, counts as now.
func (w *window) applyTimeouts() {
	for _, at := range []*int64{&w.Acked, &w.TimedOut} {
		*at = min(*at, w.now)
	}
	for i := range w.Frames {
		w.Frames[i].At = min(w.Frames[i].At, w.now)
	}
	w.Frames = slices.DeleteFunc(w.Frames, func(o outstanding) bool {
		return o.isControl() && w.now-o.At >= controlTimeout.Milliseconds()
	})
	for i := range w.Frames {
		if o := &w.Frames[i]; !o.isControl() && !o.Late && w.now >= w.lateAt(o) {
			if w.Acked <= o.At && o.Class != classLate {
				w.TimedOut = w.now // a device that acks nothing has its messages time out one at a time; see lateAt
			}
			o.Late = true
		}
	}
}

// never is a time later than any real one.
const never = int64(1) << 62

// lateAt is when a message times out and frees its slot. If the device has acked another message since this one was
// posted, or the message was late before, that is after ackTimeout. A device that acks nothing at all may just be slow,
// and freeing every slot could overflow its buffer. So its messages time out one at a time, and only while others wait.
func (w *window) lateAt(o *outstanding) int64 {
	late := ackTimeout.Milliseconds()
	switch {
	case w.Acked > o.At || o.Class == classLate:
		return o.At + late
	case w.blocked():
		return max(o.At, w.TimedOut) + late
	}
	return never
}

// occupancy is how much of a window is used. Late messages do not count.
type occupancy struct {
	frames, messages, bytes int64
	byClass                 [classes]int64
}

func (w *window) occupancy() (u occupancy) {
	for _, o := range w.Frames {
		if o.Late {
			continue
		}
		u.frames++
		if !o.isControl() {
			u.messages++
			u.bytes += int64(o.Size)
			u.byClass[o.Class]++
		}
	}
	return u
}

// hasRoom reports whether n control frames fit.
func (w *window) hasRoom(n int) bool { return w.limit == 0 || w.occupancy().frames+int64(n) <= w.limit }

// fits reports whether n messages of a class and total size fit. A quarter of the window is reserved for
// control frames; classPairing and classLate may each use a quarter.
func (w *window) fits(n int64, c class, size int64) bool {
	if w.limit == 0 {
		return true
	}
	u := w.occupancy()
	quarter := w.limit / 4
	switch {
	case u.messages > 0 && u.bytes+size > windowBytes:
		return false
	case c != classNormal && u.byClass[c]+n > max(quarter, n):
		return false
	}
	return u.frames+n <= w.limit && u.messages+n <= w.limit-quarter
}

// find returns the slot of a message, or nil.
func (w *window) find(id string, k kind) *outstanding {
	for i := range w.Frames {
		if w.Frames[i].is(id, k) {
			return &w.Frames[i]
		}
	}
	return nil
}

func (w *window) add(o outstanding) {
	o.At = w.now
	w.Frames = append(w.Frames, o)
}

// block records that a message of class c waits for a slot.
func (w *window) block(c class) {
	if c == classNormal {
		w.NormalBlocked = true
	} else {
		w.OthersBlocked = true
	}
}

// mustWait reports whether something that goes before a new message of class c is waiting for a slot.
func (w *window) mustWait(c class) bool {
	return len(w.Queued) > 0 || w.NormalBlocked || (c != classNormal && w.OthersBlocked)
}

// tryReserve reserves a slot for a message, and reports whether to post it now. If there is no room, it records that the
// message waits. A message that already has a slot is posted only if again is set.
func (w *window) tryReserve(o outstanding, again bool) bool {
	existing := w.find(o.ID, o.Kind)
	switch {
	case existing == nil && !w.mustWait(o.Class) && w.fits(1, o.Class, int64(o.Size)):
		w.add(o)
		return true
	case existing == nil:
		w.block(o.Class)
	case again && w.repeatFits(1):
		w.reserveRepeat(o.ID, o.Kind)
		return true
	case again:
		existing.Repeat = true
		w.OthersBlocked = true
	}
	return false
}

// repeatRequested reports whether one of the messages of an exchange is to be posted once more.
func (w *window) repeatRequested(id string, kinds []kind) bool {
	return slices.ContainsFunc(kinds, func(k kind) bool { o := w.find(id, k); return o != nil && o.Repeat })
}

// repeatFits reports whether there is room to post n messages of one exchange a second time. It never requires more
// than a quarter of the window, the part that messages leave free. Otherwise, in a very small window, the copies would
// wait for ever for the slots of their originals.
func (w *window) repeatFits(n int) bool {
	return len(w.Queued) == 0 && w.hasRoom(min(n, int(w.limit/4)))
}

// reserveRepeat reserves slots for second copies of an exchange's messages. The first ack frees the slot of the
// original, so a copy takes the slot of a control frame, which needs no ack of its own.
func (w *window) reserveRepeat(id string, kinds ...kind) {
	for _, k := range kinds {
		if o := w.find(id, k); o != nil {
			o.Repeat = false
			w.add(outstanding{})
		}
	}
}

// ack releases a message and the control frames before it, and reports whether it was outstanding.
func (w *window) ack(id string, k kind) bool {
	i := slices.IndexFunc(w.Frames, func(o outstanding) bool { return o.is(id, k) })
	if i < 0 {
		return false
	}
	w.Acked = w.now
	w.release(i)
	return true
}

// release removes frame i, which the device has handled, and the control frames before it.
func (w *window) release(i int) {
	kept := w.Frames[:0]
	for j, o := range w.Frames {
		if j != i && (!o.isControl() || j > i) {
			kept = append(kept, o)
		}
	}
	w.Frames = kept
}

// dequeueControl dequeues the control frames that fit, and reserves their slots. On Lambda it may insert an ack before
// its receipt; see ack_order.go.
func (w *window) dequeueControl() (ready []string) {
	for len(w.Queued) > 0 && w.hasRoom(1) {
		frame := w.Queued[0]
		if ack, missing := w.missingAck(frame, ready); missing {
			w.add(outstanding{})
			ready = append(ready, ack)
			continue
		}
		w.Queued = w.Queued[1:]
		w.forgetPostedAck(frame)
		answer := isAnswer(frame)
		if answer {
			w.cancelProbe() // the answer is no longer held back
		}
		w.add(outstanding{Answer: answer})
		ready = append(ready, frame)
	}
	return ready
}

// dropEnded frees the slots of messages that were posted at least ackTimeout ago and no longer wait for the device,
// for example because their exchange has expired. entries are the device's live exchanges.
func (w *window) dropEnded(entries []indexEntry, now time.Time) {
	waits := make(map[scope]bool)
	for _, e := range entries {
		for _, k := range e.kinds(now) {
			waits[scope{Request: e.id, Kind: k}] = true
		}
	}
	w.Frames = slices.DeleteFunc(w.Frames, func(o outstanding) bool {
		return !o.isControl() && !waits[scope{Request: o.ID, Kind: o.Kind}] && w.now-o.At >= ackTimeout.Milliseconds()
	})
}

// blocked reports whether something waits for room.
func (w *window) blocked() bool { return w.NormalBlocked || w.OthersBlocked || len(w.Queued) > 0 }

// nextFlushAt is when the next flush has work: a slot times out, a probe ends, or a late message is not Noted yet.
func (w *window) nextFlushAt() int64 {
	at := cmp.Or(w.ProbeEnd, never)
	for i := range w.Frames {
		switch o := &w.Frames[i]; {
		case o.Late && !o.Noted:
			return w.now
		case o.Late || !w.blocked(): // it holds no slot, or nothing waits for one
		case o.isControl():
			at = min(at, o.At+controlTimeout.Milliseconds())
		default:
			at = min(at, w.lateAt(o))
		}
	}
	return at
}

// classOf returns the class of an exchange's messages. Only a pairing has an address.
func classOf(address string, late bool) class {
	switch {
	case late:
		return classLate
	case address != "":
		return classPairing
	}
	return classNormal
}
