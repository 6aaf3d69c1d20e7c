package gatewaytest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// waitTimeout bounds every wait for something that must happen.
const waitTimeout = 20 * time.Second

// Event is one call of a handler; the field of its kind is set.
type Event struct {
	Conn       gateway.Conn
	Connect    *gateway.ConnectEvent
	Frame      *gateway.FrameEvent // Data is a copy
	Confirmed  *gateway.ConfirmedEvent
	Disconnect *gateway.DisconnectEvent
}

// Recorder is a gateway.Handler that records its events, and checks that those of one connection come
// one at a time, from Connect to Disconnect. The On functions, if set, supply the results. They are
// called after the event has been recorded.
type Recorder struct {
	OnConnect    func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error)
	OnFrame      func(context.Context, gateway.FrameEvent) (gateway.FrameResult, error)
	OnConfirmed  func(context.Context, gateway.ConfirmedEvent) error
	OnDisconnect func(context.Context, gateway.DisconnectEvent) error

	mu         sync.Mutex
	events     []Event
	phases     map[gateway.Conn]phase
	violations []string
	changed    chan struct{} // closed and replaced with each event
}

var _ gateway.Handler = (*Recorder)(nil)

// phase is where a connection is in its life.
type phase struct {
	busy              string // the event that is being handled
	connected, closed bool
}

// NewRecorder returns a recorder that accepts everything.
func NewRecorder() *Recorder {
	return &Recorder{phases: make(map[gateway.Conn]phase), changed: make(chan struct{})}
}

// Connect implements gateway.Handler.
func (r *Recorder) Connect(ctx context.Context, e gateway.ConnectEvent) (res gateway.ConnectResult, err error) {
	r.begin("Connect", Event{Conn: e.Conn, Connect: &e})
	accepted := false // and stays so if OnConnect panics
	defer func() { r.end(e.Conn, accepted) }()
	if r.OnConnect != nil {
		res, err = r.OnConnect(ctx, e)
	}
	accepted = err == nil && res.Accepted()
	return res, err
}

// Frame implements gateway.Handler.
func (r *Recorder) Frame(ctx context.Context, e gateway.FrameEvent) (res gateway.FrameResult, err error) {
	kept := e
	kept.Data = slices.Clone(e.Data)
	r.begin("Frame", Event{Conn: e.Conn, Frame: &kept})
	defer r.end(e.Conn, true)
	if r.OnFrame != nil {
		return r.OnFrame(ctx, e)
	}
	return res, nil
}

// Confirmed implements gateway.Handler.
func (r *Recorder) Confirmed(ctx context.Context, e gateway.ConfirmedEvent) error {
	r.begin("Confirmed", Event{Conn: e.Conn, Confirmed: &e})
	defer r.end(e.Conn, true)
	if r.OnConfirmed != nil {
		return r.OnConfirmed(ctx, e)
	}
	return nil
}

// Disconnect implements gateway.Handler.
func (r *Recorder) Disconnect(ctx context.Context, e gateway.DisconnectEvent) error {
	r.begin("Disconnect", Event{Conn: e.Conn, Disconnect: &e})
	defer r.end(e.Conn, true)
	if r.OnDisconnect != nil {
		return r.OnDisconnect(ctx, e)
	}
	return nil
}

// begin records an event, and a violation if the event is out of order.
func (r *Recorder) begin(kind string, e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, known := r.phases[e.Conn]
	complain := func(what string) {
		r.violations = append(r.violations, fmt.Sprintf("%s of %s: %s", kind, e.Conn, what))
	}
	switch {
	case p.busy != "":
		complain("while " + p.busy + " is running")
	case p.closed:
		complain("after Disconnect")
	case kind == "Connect" && known:
		complain("for the second time")
	case kind != "Connect" && !p.connected:
		complain("without an accepted Connect")
	}
	p.busy = kind
	p.closed = p.closed || kind == "Disconnect"
	r.phases[e.Conn] = p
	r.events = append(r.events, e)
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *Recorder) end(c gateway.Conn, connected bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.phases[c]
	p.busy = ""
	p.connected = p.connected || connected
	r.phases[c] = p
	close(r.changed)
	r.changed = make(chan struct{})
}

// Check fails the test if events came at a time at which they must not.
func (r *Recorder) Check(t testing.TB) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.violations {
		t.Error(w)
	}
}

// Events returns what has come so far.
func (r *Recorder) Events() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// Wait waits until the events so far satisfy ok, and returns them.
func (r *Recorder) Wait(t testing.TB, what string, ok func([]Event) bool) []Event {
	t.Helper()
	late := time.NewTimer(waitTimeout)
	defer late.Stop()
	for {
		r.mu.Lock()
		events := slices.Clone(r.events)
		changed := r.changed
		r.mu.Unlock()
		if ok(events) {
			return events
		}
		select {
		case <-changed:
		case <-late.C:
			t.Fatalf("%s: did not happen; %d events came", what, len(events))
		}
	}
}

// collect waits until add has taken at least n values from the events. The timeout is for each next value, because
// hundreds of them can take any time on a busy machine.
func collect[T any](t testing.TB, r *Recorder, what string, n int, add func([]T, Event) []T) (got []T) {
	t.Helper()
	for next := min(1, n); ; next = len(got) + 1 {
		r.Wait(t, fmt.Sprintf("%s %d of %d", what, next, n), func(es []Event) bool {
			got = nil
			for _, e := range es {
				got = add(got, e)
			}
			return len(got) >= next
		})
		if len(got) >= n {
			return got
		}
	}
}

// WaitConnects waits for n accepted connections and returns their ids in order.
func (r *Recorder) WaitConnects(t testing.TB, n int) []gateway.Conn {
	t.Helper()
	return collect(t, r, "connect", n, func(ids []gateway.Conn, e Event) []gateway.Conn {
		if e.Connect != nil && r.accepted(e.Conn) {
			return append(ids, e.Conn)
		}
		return ids
	})
}

func (r *Recorder) accepted(c gateway.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phases[c].connected
}

// WaitFrames waits for n frames of a connection.
func (r *Recorder) WaitFrames(t testing.TB, c gateway.Conn, n int) []gateway.FrameEvent {
	t.Helper()
	return collect(t, r, "frame", n, func(frames []gateway.FrameEvent, e Event) []gateway.FrameEvent {
		if e.Conn == c && e.Frame != nil {
			return append(frames, *e.Frame)
		}
		return frames
	})
}

// WaitMarks waits until n posted messages of a connection are confirmed as delivered, and returns
// their marks (gateway.Message.Mark) in the order of confirmation.
func (r *Recorder) WaitMarks(t testing.TB, c gateway.Conn, n int) []uint64 {
	t.Helper()
	return collect(t, r, "confirmation", n, func(marks []uint64, e Event) []uint64 {
		if e.Conn == c && e.Confirmed != nil {
			return append(marks, e.Confirmed.Marks...)
		}
		return marks
	})
}

// WaitDisconnect waits until the Disconnect of a connection has returned.
func (r *Recorder) WaitDisconnect(t testing.TB, c gateway.Conn) gateway.DisconnectEvent {
	t.Helper()
	var got gateway.DisconnectEvent
	r.Wait(t, "disconnect", func(es []Event) bool {
		for _, e := range es {
			if e.Conn == c && e.Disconnect != nil {
				got = *e.Disconnect
				return !r.busy(c)
			}
		}
		return false
	})
	return got
}

func (r *Recorder) busy(c gateway.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phases[c].busy != ""
}
