// Package android models how the published Android app synchronizes with a relay, for the
// conformance suite, the scenario tests and the simulation. The app's 64-event buffer is modelled by
// the connection, see [peer.Published].
package android

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	peer "blindpost/shared/client/agentknock"
)

// Operations are the responses, client-state changes and resumes of one connection. The app
// has one of them outstanding at a time.
type Operations struct {
	// Pipelined selects the older app, which sends them without waiting for answers.
	Pipelined bool

	unanswered, queued []peer.Frame
}

// Submit queues an operation and returns the frames to send now. An ack is no operation and
// never waits.
func (o *Operations) Submit(f peer.Frame) []peer.Frame {
	if f.Type == peer.Ack {
		return []peer.Frame{f}
	}
	o.queued = append(o.queued, f)
	return o.next()
}

// Receive handles a frame of the relay and returns the operations to send now.
func (o *Operations) Receive(f peer.Frame) []peer.Frame {
	if i := slices.IndexFunc(o.unanswered, func(op peer.Frame) bool { return answers(f, op) }); i >= 0 {
		o.unanswered = slices.Delete(o.unanswered, i, i+1)
	}
	return o.next()
}

// Idle reports whether every operation has been answered.
func (o *Operations) Idle() bool { return len(o.unanswered) == 0 }

func (o *Operations) next() (send []peer.Frame) {
	for len(o.queued) > 0 && (o.Pipelined || o.Idle()) {
		op := o.queued[0]
		o.queued = o.queued[1:]
		o.unanswered = append(o.unanswered, op)
		send = append(send, op)
	}
	return send
}

func answers(f, op peer.Frame) bool {
	same := f.ClientID == op.ClientID && f.RequestID == op.RequestID
	switch f.Type {
	case peer.Error:
		return same || (f.ClientID == "" && op.Type == peer.SetClientState)
	case peer.ClientState, peer.Inactive:
		return same
	case peer.State:
		return same && op.Type == peer.Resume
	case peer.Ack, peer.Receipt:
		return same && op.Type == peer.Message
	}
	return false
}

// NeedsRequest reports whether the app stops syncing at f unless it has stored f's request.
func NeedsRequest(f peer.Frame) bool {
	return slices.Contains([]string{peer.Ack, peer.Receipt, peer.State, peer.Inactive}, f.Type)
}

// EndsExchange reports whether the app no longer resumes f's exchange after f.
func EndsExchange(f peer.Frame) bool {
	return (f.Type == peer.Inactive && f.Kind == "") ||
		(f.Type == peer.State && (f.Exchange == "settled" || f.Exchange == "expired")) ||
		(f.Type == peer.Message && f.Kind == peer.Completion)
}

// App is the app's database. It has no expiry of its own: an exchange stays open until the
// relay reports its end. The zero value is a current app without exchanges.
type App struct {
	// Pipelined selects the older app, see [Operations].
	Pipelined bool

	stored    map[string]bool // request ids
	open      []peer.Frame    // a resume for each open exchange, oldest first
	responses []peer.Frame    // for the next Sync
}

// Open is the number of exchanges that the app holds open.
func (a *App) Open() int { return len(a.open) }

// RespondToAll has the next Sync send a response in each open exchange.
func (a *App) RespondToAll(payload json.RawMessage) {
	for _, f := range a.open {
		f.Type = peer.Message
		f.Kind = peer.Response
		f.Payload = payload
		a.responses = append(a.responses, f)
	}
}

// Sync runs a new connection: it sends the responses, resumes every open exchange, and stores
// and acknowledges messages. It returns when it has seen caught_up and every answer. next reads
// one frame from c, so that the caller can limit or measure each wait.
func (a *App) Sync(ctx context.Context, c *peer.Conn, next func() (peer.Frame, error)) error {
	ops := Operations{Pipelined: a.Pipelined}
	var send []peer.Frame
	for _, f := range slices.Concat(a.responses, a.open) {
		send = append(send, ops.Submit(f)...)
	}
	a.responses = nil
	for caughtUp := false; ; {
		for _, f := range send {
			if err := c.Send(ctx, f); err != nil {
				return err
			}
		}
		if caughtUp && ops.Idle() {
			return nil
		}
		f, err := next()
		if err != nil {
			return err
		}
		if send, err = a.handle(f); err != nil {
			return err
		}
		send = append(send, ops.Receive(f)...)
		caughtUp = caughtUp || f.Type == peer.CaughtUp
	}
}

// handle updates the database and returns the ack of a message.
func (a *App) handle(f peer.Frame) ([]peer.Frame, error) {
	of := peer.Frame{Type: peer.Resume, ClientID: f.ClientID, RequestID: f.RequestID}
	switch {
	case f.Type == peer.Error, NeedsRequest(f) && !a.stored[f.RequestID]:
		return nil, fmt.Errorf("the app stops syncing at %s", f)
	case EndsExchange(f):
		a.open = slices.DeleteFunc(a.open, func(x peer.Frame) bool { return x.RequestID == f.RequestID })
	case f.Type == peer.Message && !a.stored[f.RequestID]:
		if a.stored == nil {
			a.stored = map[string]bool{}
		}
		a.stored[f.RequestID] = true
		a.open = append(a.open, of)
	}
	if f.Type != peer.Message {
		return nil, nil
	}
	of.Type = peer.Ack
	of.Kind = f.Kind
	return []peer.Frame{of}, nil
}
