package agentknock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ErrInactive says that an exchange has ended.
var ErrInactive = errors.New("exchange is inactive")

// RelayError is an error frame.
type RelayError struct{ Frame }

func (e *RelayError) Error() string { return fmt.Sprintf("relay says %s: %s", e.Code, e.Text) }

// SessionOptions are the settings of a Session.
type SessionOptions struct {
	// Pairing dials the initial-pairing route.
	Pairing bool
	// Pause is the first wait before redialling; default 50 ms. It doubles with each failure in a
	// row, up to 30 s, and a random part of up to half of it is added.
	Pause time.Duration
	// Impatient stops the Session when the relay refuses a connection, even temporarily.
	Impatient bool
}

// Session runs an Agentknock client. It reconnects when the connection is lost, and then resends or resumes each
// unfinished [Exchange].
type Session struct {
	reconnector
	client *Client

	mu        sync.Mutex
	exchanges map[string]*Exchange
	order     []*Exchange
}

// Start runs the client until Stop.
func (c *Client) Start(ctx context.Context, o SessionOptions) *Session {
	s := &Session{client: c, exchanges: make(map[string]*Exchange)}
	s.pause = o.Pause
	s.stopOnRefusal = o.Impatient
	s.dial = func(ctx context.Context) (*Conn, error) {
		if o.Pairing {
			return c.DialPairing(ctx, Options{CloseNotice: true})
		}
		return c.Dial(ctx, Options{CloseNotice: true})
	}
	s.handleOpen = func(c *Conn) { sendOn(c, s.unconfirmed()...) }
	s.handleFrame = s.onFrame
	s.start(ctx)
	return s
}

// Exchange is one sequence of three messages: the client's request, the device's response, and the client's
// completion.
type Exchange struct {
	s  *Session
	id string

	// guarded by s.mu
	request    json.RawMessage // nil once the relay has it
	delivered  bool
	response   json.RawMessage
	answered   bool            // the response has arrived and was acknowledged
	ackedOn    *Conn           // the connection on which that happened last
	completion json.RawMessage // nil once the relay has it
	completed  bool
	err        error
	forgotten  bool // the session no longer tracks it; Complete adds it again
}

// Begin publishes a request. On a pairing connection its id is the id of the client.
func (s *Session) Begin(requestID string, payload json.RawMessage) *Exchange {
	x := &Exchange{s: s, id: requestID, request: payload}
	s.mu.Lock()
	s.track(x)
	s.mu.Unlock()
	sendOn(s.conn.Load(), x.frame(Request, payload))
	return x
}

// keepIdle is how many idle exchanges a session keeps, to acknowledge a response that comes again.
const keepIdle = 128

// idle reports whether the exchange expects nothing from the relay: it has ended, or it waits for
// the caller to call Complete.
func (x *Exchange) idle() bool {
	return x.err != nil || x.completed || (x.answered && x.completion == nil)
}

// track adds an exchange, and forgets the oldest idle ones beyond keepIdle.
func (s *Session) track(x *Exchange) {
	x.forgotten = false
	s.exchanges[x.id] = x
	s.order = append(s.order, x)
	idle := 0
	for _, old := range slices.Backward(s.order) {
		if old.idle() {
			idle++
			old.forgotten = idle > keepIdle
		}
		if old.forgotten && s.exchanges[old.id] == old {
			delete(s.exchanges, old.id)
		}
	}
	s.order = slices.DeleteFunc(s.order, func(x *Exchange) bool { return x.forgotten })
}

func (x *Exchange) frame(kind string, payload json.RawMessage) Frame {
	return Frame{Type: Message, ClientID: x.s.client.ID, RequestID: x.id, Kind: kind, Payload: payload}
}

func (x *Exchange) ackFrame() Frame {
	return Frame{Type: Ack, ClientID: x.s.client.ID, RequestID: x.id, Kind: Response}
}

// mayOweAck reports whether a new connection has to acknowledge the response again. The relay does not confirm an
// acknowledgement.
func (x *Exchange) mayOweAck() bool { return x.response != nil && x.err == nil && !x.completed }

// unconfirmed are the frames to repeat on a new connection.
func (s *Session) unconfirmed() (again []Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.order {
		if x.mayOweAck() {
			again = append(again, x.ackFrame())
		}
		switch {
		case x.err != nil || x.completed:
		case x.completion != nil:
			again = append(again, x.frame(Completion, x.completion))
		case x.request != nil:
			again = append(again, x.frame(Request, x.request))
		case x.response == nil:
			again = append(again, Frame{Type: Resume, ClientID: s.client.ID, RequestID: x.id})
		}
	}
	return again
}

// onFrame handles a frame of the relay.
func (s *Session) onFrame(c *Conn, f Frame) {
	s.mu.Lock()
	x := s.exchanges[f.RequestID]
	ack := s.apply(f)
	s.mu.Unlock()
	if ack {
		_ = c.Send(context.Background(), Frame{Type: Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
		s.mu.Lock()
		x.ackedOn = c
		x.answered = true // a completion may only come after the ack
		s.mu.Unlock()
	}
}

// apply updates the exchange of a frame, and reports whether to acknowledge it.
func (s *Session) apply(f Frame) (ack bool) {
	if f.Type == Error && !f.Retryable && f.RequestID == "" {
		for _, x := range s.order {
			x.fail(&RelayError{f})
		}
		return false
	}
	x := s.exchanges[f.RequestID]
	if x == nil || f.ClientID != s.client.ID {
		return false
	}
	switch f.Type {
	case Ack:
		if f.Kind == Completion {
			x.completion = nil
			x.completed = true
		} else {
			x.request = nil
		}
	case Receipt:
		x.delivered = true
	case State:
		x.request = nil
		x.delivered = x.delivered || f.Request == "delivered"
		if f.Exchange == "expired" {
			x.fail(fmt.Errorf("exchange has expired: %w", ErrInactive))
		}
	case Message:
		x.request = nil
		x.delivered = true
		if x.response == nil {
			x.response = f.Payload
		}
		return true
	case Inactive:
		if f.Kind == "" || f.Kind == Request || x.completion != nil {
			x.fail(ErrInactive)
		}
	case Error:
		if !f.Retryable {
			x.fail(&RelayError{f})
		}
	}
	return false
}

func (x *Exchange) fail(err error) {
	if !x.completed && x.err == nil {
		x.err = err
	}
}

func (x *Exchange) until(ctx context.Context, what string, ok func() bool) error {
	return x.s.until(ctx, what, func() (bool, error) {
		x.s.mu.Lock()
		defer x.s.mu.Unlock()
		if ok() {
			return true, nil
		}
		return false, x.err
	})
}

// ID is the request id.
func (x *Exchange) ID() string { return x.id }

// Accepted waits until the relay has the request.
func (x *Exchange) Accepted(ctx context.Context) error {
	return x.until(ctx, "the acknowledgement", func() bool { return x.request == nil })
}

// Delivered waits until the device has the request.
func (x *Exchange) Delivered(ctx context.Context) error {
	return x.until(ctx, "the receipt", func() bool { return x.delivered })
}

// Response waits for the response.
func (x *Exchange) Response(ctx context.Context) (payload json.RawMessage, err error) {
	err = x.until(ctx, "the response", func() bool {
		payload = x.response
		return x.answered
	})
	return payload, err
}

// Complete publishes the completion and waits until the relay has it.
func (x *Exchange) Complete(ctx context.Context, payload json.RawMessage) error {
	x.s.mu.Lock()
	if !x.completed {
		x.completion = payload
		if x.forgotten {
			x.s.track(x)
		}
	}
	c := x.s.conn.Load()
	needsAck := x.mayOweAck() && x.ackedOn != c
	x.s.mu.Unlock()
	if needsAck {
		// A completion that precedes the ack discards the response, and the device gets no receipt.
		sendOn(c, x.ackFrame())
	}
	sendOn(c, x.frame(Completion, payload))
	return x.until(ctx, "the acknowledgement", func() bool { return x.completed })
}
