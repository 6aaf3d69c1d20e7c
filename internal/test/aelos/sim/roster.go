package sim

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// roster mirrors the JSON in which the relay stores a boat's connections and what each has been told.
// Each viewer occupies one of a limited number of seats, and has an id called its tag. Told lists the
// tags that the boat knows. Replaced and Silent list connections that must still be closed. Lease is
// set while a handler is sending the pending notifications.
type roster struct {
	Boat *struct {
		Conn    gateway.Conn `json:"c"`
		Welcome bool         `json:"w"`
		Listed  bool         `json:"l"`
	} `json:"b"`
	Viewers []struct {
		Tag  string       `json:"t"`
		Conn gateway.Conn `json:"c"`
		Said int          `json:"s"` // the last status sent: 0 none, 1 offline, 2 online
	} `json:"v"`
	Told     []string        `json:"t"`
	Replaced []gateway.Conn  `json:"x"`
	Silent   []gateway.Conn  `json:"y"`
	Lease    json.RawMessage `json:"l"`
}

// hasPendingWork reports whether somebody is still to be told something, or a connection to be
// closed.
func (r *roster) hasPendingWork() bool {
	if r.Boat == nil && len(r.Viewers) == 0 && len(r.Replaced)+len(r.Silent) == 0 {
		return false
	}
	now := 1
	if r.Boat != nil {
		now = 2
		if !r.Boat.Welcome || !r.Boat.Listed || len(r.Told) != len(r.Viewers) {
			return true
		}
	}
	for _, v := range r.Viewers {
		if v.Said != now || (r.Boat != nil && !slices.Contains(r.Told, v.Tag)) {
			return true
		}
	}
	return len(r.Replaced)+len(r.Silent) > 0 || r.Lease != nil
}

func (s *store) full(r *roster) bool { return len(r.Viewers) >= s.w.plan.seats }

// store is the model of what is stored.
type store struct {
	w       *world
	rosters map[string]*roster // by partition
	boats   map[string]*boat   // the owner of each partition
	expires map[string]time.Time
	// tagOf and connOf map between viewer connections and tags. Entries are never removed.
	tagOf  map[gateway.Conn]string
	connOf map[string]gateway.Conn
	// attached is the step at which a connection became that of its boat.
	attached map[gateway.Conn]int
	// wasFull and wasOffline are the last steps at which a boat had as many viewers as it
	// may, or was not there.
	wasFull, wasOffline map[*boat]int
	// writers are the handlers that have written a roster since it last owed nothing.
	writers map[string][]*engine.Task
	// lateFailures are handlers that have failed after the time of their job; see recordLateFailure.
	lateFailures map[*engine.Task]bool
}

func (s *store) init(w *world) {
	*s = store{
		w: w, rosters: map[string]*roster{}, expires: map[string]time.Time{}, boats: map[string]*boat{},
		tagOf: map[gateway.Conn]string{}, connOf: map[string]gateway.Conn{}, attached: map[gateway.Conn]int{},
		wasFull: map[*boat]int{}, wasOffline: map[*boat]int{},
		writers: map[string][]*engine.Task{}, lateFailures: map[*engine.Task]bool{},
	}
}

// connection finds a connection.
func (w *world) connection(c gateway.Conn) *connection {
	if socket := w.e.Socket(c); socket != nil {
		return connectionOf(socket)
	}
	return nil
}

// rosterOf is the roster of a boat, an empty one if there is none.
func (s *store) rosterOf(b *boat) *roster {
	for partition, r := range s.rosters {
		if s.boats[partition] == b {
			return r
		}
	}
	return &roster{}
}

// written checks the roster that handler t has just written under k, and records it in the model.
func (s *store) written(t *engine.Task, k table.Key) {
	e := s.w.e
	before := s.rosters[k.Partition]
	if b := s.boats[k.Partition]; b != nil {
		s.recordOccupancy(b, cmp.Or(before, &roster{})) // one that has expired was empty until now
	}
	it, ok := e.Peek(k)
	r := &roster{}
	if ok {
		if err := json.Unmarshal(it.Attrs["r"].Raw(), r); err != nil {
			e.Violate(propFrames, "%v writes a roster that cannot be read: %v", t, err)
			return
		}
	}
	s.rosters[k.Partition] = r
	s.expires[k.Partition] = it.Expires
	s.writers[k.Partition] = append(s.writers[k.Partition], t)
	if !r.hasPendingWork() {
		delete(s.writers, k.Partition)
	}
	if r.Boat != nil {
		s.checkMembership(t, k.Partition, r.Boat.Conn, false)
		if before == nil || before.Boat == nil || before.Boat.Conn != r.Boat.Conn {
			s.attached[r.Boat.Conn] = e.Step
		}
	}
	if len(r.Viewers) > s.w.plan.seats {
		e.Violate(propViewers, "%v: a boat has %d viewers", t, len(r.Viewers))
	}
	if before != nil {
		s.checkEvictions(t, before, r)
		s.noteDropped(t, before, r)
	}
	seen := map[string]bool{}
	for _, v := range r.Viewers {
		s.checkMembership(t, k.Partition, v.Conn, true)
		if seen[v.Tag] {
			e.Violate(propTags, "%v: two viewers have the tag %s", t, v.Tag)
		}
		seen[v.Tag] = true
		if c, used := s.connOf[v.Tag]; used && c != v.Conn {
			e.Violate(propTags, "%v: tag %s was that of %s and is that of %s", t, v.Tag, c, v.Conn)
		}
		if before, has := s.tagOf[v.Conn]; has && before != v.Tag && s.occurrences(k.Partition, v.Conn) > 1 {
			e.Violate(propTags, "%v: %s has two tags", t, v.Conn)
		}
		s.connOf[v.Tag] = v.Conn
		s.tagOf[v.Conn] = v.Tag
	}
	if b := s.boats[k.Partition]; b != nil {
		s.recordOccupancy(b, r)
	}
}

func (r *roster) has(c gateway.Conn) bool {
	for _, v := range r.Viewers {
		if v.Conn == c {
			return true
		}
	}
	return false
}

// checkEvictions checks that a viewer loses its seat only to a newcomer of the same user, and only
// after it has failed to answer a ping.
func (s *store) checkEvictions(t *engine.Task, before, now *roster) {
	for _, n := range now.Viewers {
		if before.has(n.Conn) {
			continue
		}
		for _, v := range before.Viewers {
			x := s.w.connection(v.Conn)
			// The job asks the front for pongs before it writes, and one may come in between.
			answered := x.activeStep > x.pingStep || (x.pongStep > x.pingStep && x.pongStep < t.Start)
			if !now.has(v.Conn) && !x.forgotten() && (x.peer.user != s.w.connection(n.Conn).peer.user || x.pingStep == 0 || answered) {
				s.w.e.Violate(propSeats, "%v gives away the seat of %v", t, x)
			}
		}
	}
}

// noteDropped notes the living viewers that a handler takes out of a roster. Nothing reaches them
// any more, so the handler must get them closed; see checkDropped.
func (s *store) noteDropped(t *engine.Task, before, now *roster) {
	for _, v := range before.Viewers {
		if conn := s.w.connection(v.Conn); conn.sock.Open() && !now.has(v.Conn) && !slices.Contains(now.Silent, v.Conn) {
			dropped, _ := t.Owned.([]*connection)
			t.Owned = append(dropped, conn)
		}
	}
}

// checkDropped checks that a successful handler has arranged to close each viewer that noteDropped
// recorded.
func (w *world) checkDropped(t *engine.Task) {
	dropped, _ := t.Owned.([]*connection)
	for _, conn := range dropped {
		if socket := conn.sock; !t.Killed && t.Err == nil && socket.Open() && !socket.Unclosed() && !t.Attended(socket) && !conn.forgotten() {
			w.e.Violate(propOwed, "%v takes %v for lost, and lets it listen for ever", t, conn)
		}
	}
}

// checkPendingWork checks that, when no handler is running, a job is queued for each roster with pending
// work. A post may have failed, or a handler may have died, and the sweeper comes much later.
func (s *store) checkPendingWork() {
	e := s.w.e
	if !e.Quiet() {
		return
	}
	for partition, r := range s.rosters {
		if at := s.expires[partition]; !at.IsZero() && !e.Now().Before(at) {
			continue // the clock was set forward, and the records of its connections have expired with it
		}
		if slices.ContainsFunc(s.writers[partition], func(t *engine.Task) bool { return s.lateFailures[t] }) {
			continue
		}
		if slices.ContainsFunc(s.writers[partition], (*engine.Task).Requeued) {
			continue // its next attempt does the rest
		}
		if r.hasPendingWork() && !e.Queued("aelos.settle", partition) && !s.disconnectPending(r) {
			e.Violate(propOwed, "nobody will do what is still to be done for %v", s.boats[partition].name)
		}
	}
}

// recordLateFailure records a handler that failed after its recovery job was due. A handler first queues that
// job with a delay of 20 s. No real function runs so long, but a forward jump of the clock makes the job run
// early. If the handler fails afterwards, only the sweeper finishes its work.
func (s *store) recordLateFailure(t *engine.Task) {
	if t.Redo() && (t.Killed || t.Err != nil) && (s.w.e.SetSince(t.Start) || time.Since(t.Begun) >= 20*time.Second) {
		s.lateFailures[t] = true
	}
}

// disconnectPending reports whether a connection in r has a disconnect event pending, whose handler will do the
// roster's pending work. Only the single process is sure to receive every such event.
func (s *store) disconnectPending(r *roster) bool {
	if s.w.e.Plan.Mode != engine.OneProcess {
		return false
	}
	for _, v := range r.Viewers {
		if s.w.e.Ending(s.w.connection(v.Conn).sock) {
			return true
		}
	}
	return r.Boat != nil && s.w.e.Ending(s.w.connection(r.Boat.Conn).sock)
}

// recordOccupancy records whether the boat is full or offline at this step.
func (s *store) recordOccupancy(b *boat, r *roster) {
	if s.full(r) {
		s.wasFull[b] = s.w.e.Step
	}
	if r.Boat == nil {
		s.wasOffline[b] = s.w.e.Step
	}
}

// occurrences is how often a connection is in a roster.
func (s *store) occurrences(partition string, c gateway.Conn) (n int) {
	for _, v := range s.rosters[partition].Viewers {
		if v.Conn == c {
			n++
		}
	}
	return n
}

// checkMembership checks that a connection is in the roster of its own boat, in its role, and
// not in another one.
func (s *store) checkMembership(t *engine.Task, partition string, c gateway.Conn, viewer bool) {
	conn := s.w.connection(c)
	if conn == nil || conn.peer.viewer != viewer {
		s.w.e.Violate(propOthers, "%v: %s is in a roster in the wrong role", t, c)
		return
	}
	if b := s.boats[partition]; b != nil && b != conn.peer.boat {
		s.w.e.Violate(propOthers, "%v: %v is in the roster of %s/%s", t, conn, b.org, b.id)
		return
	}
	s.boats[partition] = conn.peer.boat
}
