package agentknock

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// A device has room for so many frames that it has not handled, and hangs up when one more
// comes. Its socket library answers pings before the device has handled anything: only its
// acks tell how far it is. So the relay remembers, of each connection of a device, which
// frames are outstanding, and posts no more than a limit of them.

const (
	// bareTime is how long a frame counts that has no ack of its own, if no frame that was
	// posted after it is acked before.
	bareTime = 10 * time.Second
	// lateTime is how long a message counts that is not acked while others are.
	lateTime = time.Minute
	// windowBytes is how much of messages may be outstanding. One message always may.
	windowBytes = 1 << 20
	// maxOwed is how many frames may wait for room: they answer what the device has sent.
	maxOwed = 512
)

// class says which part of the window a message may use.
type class uint8

const (
	ordinary   class = iota
	ofStranger       // of an initial pairing
	behind           // a message that was late before
	classes
)

// outstanding is a frame that was posted to a device.
type outstanding struct {
	At int64 `json:"t"` // in Unix milliseconds
	// ID and Kind are those of a message; other frames have no ack of their own.
	ID    string `json:"i,omitempty"`
	Kind  kind   `json:"k,omitempty"`
	Class class  `json:"c,omitempty"`
	Size  int    `json:"s,omitempty"`
	// Unsure says that the message has its place, but may not have been posted.
	Unsure bool `json:"u,omitempty"`
	// Repeat says that it is to be posted once more, and waits for room.
	Repeat bool `json:"g,omitempty"`
	// Late says that it counts no more. Noted says that its exchange says so too.
	Late  bool `json:"l,omitempty"`
	Noted bool `json:"n,omitempty"`
	// Answer marks the answer to an operation of the device; see probe.go.
	Answer bool `json:"a,omitempty"`
}

func (o *outstanding) is(id string, k kind) bool { return o.ID == id && o.Kind == k }

// window is what is outstanding on one connection of a device. As long as handlers of a
// device run one after another, it is written by one at a time; elsewhere a version tells.
type window struct {
	// Frames are in the order in which they were posted.
	Frames []outstanding `json:"f,omitempty"`
	// Owed are frames without an ack of their own that wait for room, oldest first.
	Owed []string `json:"o,omitempty"`
	// Waits says that a message waits for room, and all that come after it; Rest the same of
	// messages of the other classes, and of those that are to be posted once more.
	Waits bool `json:"w,omitempty"`
	Rest  bool `json:"r,omitempty"`
	// Acked is when a message was acked last, Probed when one was called late because nothing
	// is acked, Timer when a job goes on; in Unix milliseconds.
	Acked  int64 `json:"a,omitempty"`
	Probed int64 `json:"p,omitempty"`
	Timer  int64 `json:"j,omitempty"`
	// Told are checksums of the acks that were posted, until their receipts are; see receipt.go.
	Told []uint32 `json:"k,omitempty"`
	// ProbeEnd is when the running probe ends, in Unix milliseconds; see probe.go.
	ProbeEnd int64 `json:"q,omitempty"`

	conn    gateway.Conn
	shared  bool  // handlers in other processes post too
	limit   int64 // 0: none
	now     int64
	version int64
	read    []byte // as it was stored
}

// windowVersion and windowBody are the attributes of a window.
const (
	windowVersion = "v"
	windowBody    = "b"
)

// A window dies with its connection, as the list of connections does.
func windowKey(c gateway.Conn) table.Key {
	return table.Key{Partition: SocketPartition + "w/" + string(c), Sort: "w"}
}

// loadWindow reads the window of a connection as it is now. The first frame on each is
// push_registration.
func (d *Dialect) loadWindow(ctx context.Context, c gateway.Conn) (*window, error) {
	it, ok, err := d.core.Find(ctx, windowKey(c), "what is outstanding")
	if err != nil {
		return nil, err
	}
	w := &window{conn: c, shared: d.distributed(), limit: d.lim().DeviceOutstanding, now: d.core.Now().UnixMilli()}
	if !ok {
		w.Frames = []outstanding{{At: w.now}}
		return w, nil
	}
	body := it.Attrs[windowBody].Raw()
	if !w.decode(body) {
		return nil, errors.New("failed to decode what is outstanding")
	}
	w.version, w.read = it.Attrs[windowVersion].Num(), body
	w.age()
	return w, nil
}

// saveWindow writes a window, if it has changed or must. table.ErrCondition says that another
// handler wrote first.
func (d *Dialect) saveWindow(ctx context.Context, w *window, must bool) error {
	body := w.encode()
	if !must && bytes.Equal(body, w.read) {
		return nil
	}
	op := table.Op{
		Action: table.Put, Key: windowKey(w.conn), Conds: []table.Cond{table.IfAbsent()},
		Set: table.Attrs{windowVersion: table.Number(w.version + 1), windowBody: table.Bytes(body)},
	}
	if w.version != 0 {
		op.Conds = []table.Cond{table.IfEqual(windowVersion, table.Number(w.version))}
	}
	if ttl := d.core.ConnRecordTTL(); ttl > 0 {
		op.Expires = d.core.Now().Add(ttl)
	}
	if _, err := d.core.Table().Write(ctx, op); err != nil {
		return fmt.Errorf("failed to note what is outstanding: %w", err)
	}
	w.version, w.read = w.version+1, body
	return nil
}

// changeWindow changes the window of a connection; change reports whether it must be written
// even if it is as before.
func (d *Dialect) changeWindow(ctx context.Context, c gateway.Conn, change func(*window) (must bool)) error {
	return retry("note what is outstanding", func() error {
		w, err := d.loadWindow(ctx, c)
		if err != nil {
			return err
		}
		must := change(w)
		if err := d.goOnLater(ctx, w, time.Time{}); err != nil {
			return err
		}
		return d.saveWindow(ctx, w, must)
	})
}

// age lets frames count no more whose time is over. A time that lies ahead, because the clock
// was set back, counts as now.
func (w *window) age() {
	for _, at := range []*int64{&w.Acked, &w.Probed} {
		*at = min(*at, w.now)
	}
	for i := range w.Frames {
		w.Frames[i].At = min(w.Frames[i].At, w.now)
	}
	w.Frames = slices.DeleteFunc(w.Frames, func(o outstanding) bool {
		return o.ID == "" && w.now-o.At >= bareTime.Milliseconds()
	})
	for i := range w.Frames {
		if o := &w.Frames[i]; o.ID != "" && !o.Late && w.now >= w.lateAt(o) {
			if w.Acked <= o.At && o.Class != behind {
				w.Probed = w.now
			}
			o.Late = true
		}
	}
}

// never is a time that does not come.
const never = int64(1) << 62

// lateAt is when a message counts no more. If the device acks nothing at all and messages
// wait, one of them after another is late, so that others have a chance.
func (w *window) lateAt(o *outstanding) int64 {
	late := lateTime.Milliseconds()
	switch {
	case w.Acked > o.At || o.Class == behind:
		return o.At + late
	case w.Waits || w.Rest || len(w.Owed) > 0:
		return max(o.At, w.Probed) + late
	}
	return never
}

// use is how much of a window is used.
type use struct {
	frames, messages, bytes int64
	of                      [classes]int64
}

func (w *window) use() (u use) {
	for _, o := range w.Frames {
		if o.Late {
			continue
		}
		u.frames++
		if o.ID != "" {
			u.messages, u.bytes = u.messages+1, u.bytes+int64(o.Size)
			u.of[o.Class]++
		}
	}
	return u
}

// hasRoom reports whether n frames without an ack of their own may be posted.
func (w *window) hasRoom(n int) bool { return w.limit == 0 || w.use().frames+int64(n) <= w.limit }

// fits reports whether n messages of a class and a size may be posted. A quarter of the window
// is kept for answers to the device. Messages of strangers, and those that were late, have a
// quarter each.
func (w *window) fits(n int64, c class, size int64) bool {
	if w.limit == 0 {
		return true
	}
	u, quarter := w.use(), w.limit/4
	switch {
	case u.messages > 0 && u.bytes+size > windowBytes:
		return false
	case c != ordinary && u.of[c]+n > max(quarter, n):
		return false
	}
	return u.frames+n <= w.limit && u.messages+n <= w.limit-quarter
}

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

// offer gives a message its place, or has it wait. It reports whether to post the message. If one
// that was posted before is posted again, that is a frame without an ack of its own.
func (w *window) offer(o outstanding, again bool) bool {
	switch placed := w.find(o.ID, o.Kind); {
	case placed != nil && !again:
	case placed != nil:
		placed.Repeat = true
		return w.repeat(o.ID, o.Kind)
	case len(w.Owed) == 0 && !w.Waits && (o.Class == ordinary || !w.Rest) && w.fits(1, o.Class, int64(o.Size)):
		w.add(o)
		return true
	case o.Class == ordinary:
		w.Waits = true
	default:
		w.Rest = true
	}
	return false
}

// asked reports whether one of the messages of an exchange is to be posted once more.
func (w *window) asked(id string, kinds []kind) bool {
	return slices.ContainsFunc(kinds, func(k kind) bool { o := w.find(id, k); return o != nil && o.Repeat })
}

// repeat reports whether there is room to post messages of an exchange once more, and counts them.
// Without room for all of them they wait. The quarter that messages leave free is always enough,
// or two would wait for their own places in a very small window.
func (w *window) repeat(id string, kinds ...kind) bool {
	if len(w.Owed) > 0 || !w.hasRoom(min(len(kinds), int(w.limit/4))) {
		w.Rest = true
		return false
	}
	for _, k := range kinds {
		if o := w.find(id, k); o != nil {
			o.Repeat = false
			w.add(outstanding{})
		}
	}
	return true
}

// ack takes a message out, and what was posted before it and has no ack of its own. It reports
// whether there was one.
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
		if j != i && (o.ID != "" || j > i) {
			kept = append(kept, o)
		}
	}
	w.Frames = kept
}

// take returns the owed frames for which there is room, and counts them.
func (w *window) take() (now []string) {
	for len(w.Owed) > 0 && w.hasRoom(1) {
		waiting := len(w.Owed)
		frame := w.nextOwed(now)
		answer := len(w.Owed) < waiting && isAnswer(frame) // not an ack that is repeated before its receipt
		if answer {
			w.ProbeEnd = 0
		}
		w.add(outstanding{Answer: answer})
		now = append(now, frame)
	}
	return now
}

// blocked reports whether something waits for room.
func (w *window) blocked() bool { return w.Waits || w.Rest || len(w.Owed) > 0 }

// due is when there may be room for what waits, or something is to be noted; never if nothing
// is to be done.
func (w *window) due() int64 {
	at := cmp.Or(w.ProbeEnd, never)
	for i := range w.Frames {
		switch o := &w.Frames[i]; {
		case o.Late && !o.Noted:
			return w.now
		case o.Late || !w.blocked():
		case o.ID == "":
			at = min(at, o.At+bareTime.Milliseconds())
		default:
			at = min(at, w.lateAt(o))
		}
	}
	return at
}

// goOnLater sends the job that goes on when the time has come; also is one more time for it.
func (d *Dialect) goOnLater(ctx context.Context, w *window, also time.Time) error {
	at := w.due()
	if !also.IsZero() {
		at = min(at, also.UnixMilli())
	}
	if at == never || w.Timer > w.now && w.Timer <= at {
		return nil
	}
	w.Timer = max(at, w.now)
	return d.core.DrainLater(ctx, &relay.Conn{ID: w.conn}, time.UnixMilli(w.Timer))
}
