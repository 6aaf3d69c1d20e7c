package sim

import (
	"encoding/json"
	"strings"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
	"blindpost/shared/proof/engine"
	"blindpost/shared/table"
)

// A device handles what it receives in its turn and takes its time for each frame. The published
// application has room for 64 and hangs up when one more comes; here that is a violation.

const (
	// handling is how long a device takes for one frame.
	handling = 50 * time.Millisecond
	// young is how long every frame counts. What was on its way for longer, the relay need not
	// expect to meet what it has sent since.
	young = 10 * time.Second
)

// received is a frame that a device has not handled.
type received struct {
	frame  peer.Frame
	posted time.Time // or a little earlier
}

// room is a few more than may be outstanding, for frames that are posted again because a handler
// has died: that is less than the 64 of the application, so that a mistake shows sooner.
// When the relay's clock is set forward, what was posted before counts no more.
func (w *world) room() int {
	n := int(w.limits.DeviceOutstanding) + 2
	for _, at := range w.sets {
		if time.Since(at) < young {
			n += int(w.limits.DeviceOutstanding)
		}
	}
	return n
}

// receives takes a frame of the relay.
func (d *device) receives(l *line, f peer.Frame) {
	w := d.world
	d.handle(l)
	if len(l.inbox) == 0 {
		l.next = time.Now().Add(handling)
	}
	r := received{frame: f, posted: l.postedAt[0]}
	l.inbox, l.postedAt = append(l.inbox, r), l.postedAt[1:]
	n := 0
	for _, r := range l.inbox {
		switch {
		case r.frame.Type == peer.Message && l.spoken[identity(r.frame)]:
			// It knows the message from before, and its word has crossed this copy. The relay
			// must believe that it has come this far.
			n = 0
		case time.Since(r.posted) < young:
			n++
		}
	}
	// The error before a close cannot wait for room, and the connection ends either way.
	if n > w.room() && f.Code != "INVALID_FRAME" {
		w.e.Violate(propPace, "%d frames wait for %v, the last is %s", n, d, f)
	}
	if w.e.Calm() {
		w.e.Soon(func() { d.handle(l) })
	}
}

// handle handles what the device has had the time for; in peace, all.
func (d *device) handle(l *line) {
	w := d.world
	for now := time.Now(); len(l.inbox) > 0 && (w.e.Calm() || !now.Before(l.next)); {
		f := l.inbox[0].frame
		l.inbox, l.next = l.inbox[1:], l.next.Add(handling)
		d.hears(l, f)
	}
}

// windowWritten notes a message that gets its place from a function of an older connection of the
// device. That one runs beside the drain, and posts the message itself.
func (w *world) windowWritten(t *engine.Task, o *table.Op) {
	k := w.e.Socket(gateway.Conn(strings.TrimPrefix(o.Key.Partition, windowPartition)))
	if w.e.Plan.Mode != engine.Functions || k == nil || t.Socket == nil || t.Socket == k || lineOf(t.Socket).client != nil {
		return
	}
	var window struct {
		Frames []struct {
			ID   string `json:"i"`
			Kind string `json:"k"`
		} `json:"f"`
	}
	if json.Unmarshal(o.Set["b"].Raw(), &window) != nil || len(window.Frames) == 0 {
		return
	}
	last := window.Frames[len(window.Frames)-1]
	lineOf(k).takenByOlder[last.ID+"/"+last.Kind] = true
}

// checkFlowing: at rest, nothing waits for room on a connection while no job is to come. This is
// checked before the peers speak again, because any frame of theirs would set it going.
func (w *world) checkFlowing() {
	for _, k := range w.e.Sockets() {
		l := lineOf(k)
		if l.client != nil || l.torn || !k.Open() || !k.Attached() || k.MayBeStranded() || l.record.Forgotten(w.e, 0) {
			continue
		}
		body, ok := w.peekWindow(k.ID)
		if !ok {
			continue
		}
		var window struct {
			Owed  []string `json:"o"`
			Waits bool     `json:"w"`
			Rest  bool     `json:"r"`
			Timer int64    `json:"j"`
		}
		err := json.Unmarshal(body, &window)
		blocked := len(window.Owed) > 0 || window.Waits || window.Rest
		if err != nil || blocked && w.e.Now().Sub(time.UnixMilli(window.Timer)) > 10*time.Minute {
			w.e.Violate(propLost, "frames wait for room on %v, and nothing goes on: %s", k, body)
		}
	}
}

// peekWindow returns the window of a connection as JSON; false if there is none.
func (w *world) peekWindow(c gateway.Conn) ([]byte, bool) {
	if w.memory == nil {
		it, ok := w.e.Peek(table.Key{Partition: windowPartition + string(c), Sort: "w"})
		return it.Attrs["b"].Raw(), ok
	}
	window := w.memory.Load(c)
	body, _ := json.Marshal(window) // the caller reports what is no JSON
	return body, window != nil
}
