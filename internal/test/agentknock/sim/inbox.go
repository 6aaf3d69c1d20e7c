package sim

import (
	"encoding/json"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A device handles its frames one at a time, and each takes a while. The published app buffers 64
// frames and disconnects at the next one. The simulation reports an overflow as a violation. To avoid
// one, the relay keeps a flow-control window for each connection: a limited list of frames that the
// device may not have handled yet. The drain is the job that sends a device its backlog.

const (
	// handlingTime is how long a device takes for one frame.
	handlingTime = 50 * time.Millisecond
	// recentAge is how long a posted frame counts towards the limit. The relay may assume that an
	// older frame has been handled.
	recentAge = 10 * time.Second
)

// received is a frame that a device has not handled.
type received struct {
	frame  peer.Frame
	posted time.Time // when the handler that sent the frame began
}

// inboxLimit returns how many recent frames may wait for a device. It allows two more than the
// relay's window, for frames that are posted again after a handler died. That is less than the
// app's 64, so a bug shows sooner. Each recent change of the clock adds a window, because a forward
// jump makes the relay forget the frames that it has posted.
func (w *world) inboxLimit() int {
	n := int(w.limits.DeviceOutstanding) + 2
	for _, at := range w.clockSets {
		if time.Since(at) < recentAge {
			n += int(w.limits.DeviceOutstanding)
		}
	}
	return n
}

// enqueue adds a frame to the device's inbox, and checks that the inbox does not overflow.
func (d *device) enqueue(conn *connection, f peer.Frame) {
	w := d.world
	d.processInbox(conn)
	if len(conn.inbox) == 0 {
		conn.next = time.Now().Add(handlingTime)
	}
	r := received{frame: f, posted: conn.postedAt[0]}
	conn.inbox = append(conn.inbox, r)
	conn.postedAt = conn.postedAt[1:]
	n := 0
	for _, r := range conn.inbox {
		switch {
		case r.frame.Type == peer.Message && conn.confirmed[identity(r.frame)]:
			// The device's confirmation of an earlier copy was sent while this copy was on its way.
			// The relay has to assume that the device has read this far.
			n = 0
		case time.Since(r.posted) < recentAge:
			n++
		}
	}
	// The error before a close cannot wait for room, and the connection ends either way.
	if n > w.inboxLimit() && f.Code != "INVALID_FRAME" {
		w.e.Violate(propPace, "%d frames wait for %v, the last is %s", n, d, f)
	}
	if w.e.Calm() {
		w.e.Soon(func() { d.processInbox(conn) })
	}
}

// processInbox handles the frames that the device has had time for, or all once faults have stopped.
func (d *device) processInbox(conn *connection) {
	w := d.world
	for now := time.Now(); len(conn.inbox) > 0 && (w.e.Calm() || !now.Before(conn.next)); {
		f := conn.inbox[0].frame
		conn.inbox = conn.inbox[1:]
		conn.next = conn.next.Add(handlingTime)
		d.handleFrame(conn, f)
	}
}

// windowWritten notes a message that is added to the window by a handler of the device's older
// connection. That handler runs concurrently with the drain, and posts the message itself.
func (w *world) windowWritten(t *engine.Task, o *table.Op) {
	socket := w.e.Socket(gateway.Conn(strings.TrimPrefix(o.Key.Partition, windowPartition)))
	if w.e.Plan.Mode != engine.Functions || socket == nil || t.Socket == nil || t.Socket == socket || connectionOf(t.Socket).client != nil {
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
	connectionOf(socket).postedByOlderConn[last.ID+"/"+last.Kind] = true
}

// checkNoStalledWindow checks that no frame waits for room in a window unless a job is scheduled to send
// it. This is checked before the peers speak again, because any frame of theirs would restart the
// delivery.
func (w *world) checkNoStalledWindow() {
	for _, socket := range w.e.Sockets() {
		conn := connectionOf(socket)
		if conn.client != nil || conn.clockSetInUpgrade || !socket.Open() || !socket.Attached() || socket.MayBeStranded() || conn.record.Forgotten(w.e, 0) {
			continue
		}
		body, ok := w.peekWindow(socket.ID)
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
		if err != nil || (blocked && w.e.Now().Sub(time.UnixMilli(window.Timer)) > 10*time.Minute) {
			w.e.Violate(propLost, "frames wait for room on %v, and nothing goes on: %s", socket, body)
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
