package agentknock

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"blindpost/internal/util/recent"
)

const (
	// keepSeen is how many accepted messages a desk recognises, at least. A relay repeats only those
	// of open exchanges, of which a device has 256 by default.
	keepSeen = 16 << 10
	// maxUnreceived is how many acknowledged responses may wait for their receipt.
	maxUnreceived = 1024
)

var errForgotten = errors.New("the receipt is no longer awaited: too many later responses wait for theirs")

// Incoming is a request or completion that a device has accepted.
type Incoming struct {
	ClientID  string
	RequestID string
	// AddressID is the address of an initial pairing, "" for others.
	AddressID string
	Kind      string
	Payload   json.RawMessage
}

// DeskOptions are the settings of a Desk.
type DeskOptions struct {
	// OnMessage is called with each message once, in order, before the device acknowledges
	// it. It must not wait for the desk. A repetition is recognised among the last 16,384.
	OnMessage func(Incoming)
	// Pause is the first wait before redialling; default 50 ms. It doubles with each failure in a
	// row, up to 30 s, and a random part of up to half of it is added.
	Pause time.Duration
	// Impatient stops the Desk when the relay refuses a connection, even temporarily.
	Impatient bool
}

// Desk runs an Agentknock device, the phone that answers requests. Across reconnects it ignores duplicates of the
// messages that it has accepted, and resends its responses until the relay has them.
//
// It writes responses, and changes of a client's state, by these rules:
//
//   - Changes, and the responses to their client, are written in the order of the calls, also after a reconnect. Only
//     a retryable refusal alters that order: it moves what it refuses to the end. Later changes stay behind a refused
//     change, and the responses that follow them stay behind them.
//   - While there is a connection, [Desk.Respond] writes before it returns. Online or not, it releases the waiting
//     changes of its client and the changes before them, and no others.
//   - Otherwise a change waits for the relay's answers to the earlier changes. A suspension or revocation also waits
//     for the answers to its client's earlier responses. It waits at most 5 s in all, counted from when there is a
//     connection. If its context ends or the Desk stops, it is released at once, with the changes before it.
//
// API Gateway may swap a change that is released early with the frames around it. So if a client's last change was
// written while an earlier one was unanswered, the Desk repeats it when both are answered, or 5 s after its own answer
// if that is sooner. The call returns the second answer. A revocation is final, and is not repeated. These limits remain:
//
//   - A wrong state is corrected, not prevented. After a burst of responses that can take 20 s, during which the call
//     waits. If the Desk stops first, the call fails.
//   - A refusal names no client, so a refused call waits for the answers to the other changes in flight, or for the
//     next connection if one is lost. A refusal can reach the wrong call if an answer comes twice, or if one of those
//     changes meets a retryable refusal. In the latter case a client can also be left in the wrong state, and
//     a revocation is resent up to three times before it gets such a refusal.
//   - Only the result of a client's last call is reliable. An earlier one can be refused because of a later revocation.
//     If its answer is lost and the last call succeeds, it can return nil unconfirmed, unless it is a revocation.
//   - A revoked client may miss the response before its revocation, or get the one after it. To rule that out, respond
//     to a client only after its [Desk.SetClientState] has returned.
type Desk struct {
	reconnector
	device *Device
	o      DeskOptions
	// writing is a semaphore that is held while operations are chosen and written. It is taken before mu.
	writing chan struct{}

	mu       sync.Mutex
	seen     recent.Set[messageID]
	out      []*outgoing
	changes  []*change // unfinished, in the order of the calls
	inFlight inFlight
	caughtUp bool // caught_up has arrived on this connection
	push     string
	lastTurn int64
}

// messageID identifies a message.
type messageID struct{ client, request, kind string }

// outgoing tracks one response. acked means that the relay has it, and received that the client has it.
type outgoing struct {
	operation
	acked, received bool
	err             error
}

// Start runs the device until Stop.
func (d *Device) Start(ctx context.Context, o DeskOptions) *Desk {
	k := &Desk{device: d, o: o, writing: make(chan struct{}, 1), seen: recent.Set[messageID]{Keep: keepSeen}}
	k.pause = o.Pause
	k.stopOnRefusal = o.Impatient
	k.dial = func(ctx context.Context) (*Conn, error) { return d.Dial(ctx, Options{CloseNotice: true}) }
	k.handleOpen = k.onOpen
	k.handleStop = k.onStop
	k.handleFrame = k.onFrame
	k.start(ctx)
	return k
}

func (d *Desk) onFrame(c *Conn, f Frame) {
	if f.Type == Message {
		d.accept(f)
		_ = c.Send(context.Background(), Frame{Type: Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
		return
	}
	d.mu.Lock()
	d.apply(f)
	mustRepeat := slices.ContainsFunc(d.changes, d.isRepetitionDue)
	d.mu.Unlock()
	if mustRepeat {
		d.flush()
	}
}

// accept passes a message to OnMessage unless it is a duplicate.
func (d *Desk) accept(f Frame) {
	id := messageID{f.ClientID, f.RequestID, f.Kind}
	d.mu.Lock()
	known := d.seen.Has(id)
	d.seen.Add(id)
	d.mu.Unlock()
	if !known && d.o.OnMessage != nil {
		d.o.OnMessage(Incoming{f.ClientID, f.RequestID, f.AddressID, f.Kind, f.Payload})
	}
}

func (d *Desk) apply(f Frame) {
	switch f.Type {
	case CaughtUp:
		d.caughtUp = true
	case PushRegistration:
		d.push = f.State
	case ClientState:
		d.onAnswer(f)
	case Error:
		if f.Retryable {
			d.postpone(f)
		} else if f.RequestID == "" {
			d.onAnswer(f)
		}
	}
	if f.RequestID == "" {
		return
	}
	for _, o := range d.out {
		if o.frame.ClientID == f.ClientID && o.frame.RequestID == f.RequestID {
			o.apply(f)
		}
	}
	d.forget()
}

// forget drops finished responses, and the payloads that the relay has acknowledged. A client that
// is gone never sends its receipt, so the oldest responses beyond maxUnreceived fail with
// errForgotten.
func (d *Desk) forget() {
	unreceived := 0
	for _, o := range slices.Backward(d.out) {
		if o.acked && !o.received && o.err == nil {
			o.frame.Payload = nil
			unreceived++
			if unreceived > maxUnreceived {
				o.err = errForgotten
			}
		}
	}
	d.out = slices.DeleteFunc(d.out, func(o *outgoing) bool { return o.err != nil || o.received })
}

func (o *outgoing) apply(f Frame) {
	switch {
	case f.Type == Ack:
		o.acked = true
	case f.Type == Receipt, f.Type == State && f.Response == "delivered":
		o.acked = true
		o.received = true
	case f.Type == State && f.Response == "accepted":
		o.acked = true
	case f.Type == State && (f.Response == "discarded" || f.Exchange == "expired"), f.Type == Inactive:
		o.err = ErrInactive
	case f.Type == Error && !f.Retryable:
		o.err = &RelayError{f}
	}
}

// CaughtUp waits until the relay has sent all waiting messages.
func (d *Desk) CaughtUp(ctx context.Context) error {
	return d.until(ctx, "caught_up", func() (bool, error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.caughtUp, nil
	})
}

// Push is the last state of the push registration that the relay sent.
func (d *Desk) Push() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.push
}

// Answer is a published response.
type Answer struct {
	d *Desk
	o *outgoing
}

// Respond publishes a response. If there is a connection, the response has been written to it when Respond returns.
// Otherwise the next connection sends it. [Answer.Accepted] tells when the relay has it.
func (d *Desk) Respond(clientID, requestID string, payload json.RawMessage) *Answer {
	f := Frame{Type: Message, ClientID: clientID, RequestID: requestID, Kind: Response, Payload: slices.Clone(payload)}
	o := &outgoing{frame: f}
	d.mu.Lock()
	d.putLast(&o.operation)
	d.out = append(d.out, o)
	d.releaseThrough(func(s *change) bool { return s.frame.ClientID == clientID })
	d.mu.Unlock()
	d.flush()
	return &Answer{d, o}
}

// Accepted waits until the relay has the response.
func (a *Answer) Accepted(ctx context.Context) error {
	return a.until(ctx, "the acknowledgement", func() bool { return a.o.acked })
}

// Received waits until the client has the response. It fails once 1,024 later responses wait too.
func (a *Answer) Received(ctx context.Context) error {
	return a.until(ctx, "the receipt", func() bool { return a.o.received })
}

func (a *Answer) until(ctx context.Context, what string, ok func() bool) error {
	return a.d.until(ctx, what, func() (bool, error) {
		a.d.mu.Lock()
		defer a.d.mu.Unlock()
		if ok() {
			return true, nil
		}
		return false, a.o.err
	})
}

// SetClientState requests a state of a client and waits until the relay confirms it. It may wait up to 5 s
// before it writes the change, as [Desk] describes. The end of ctx does not withdraw the change. A revocation
// returns nil only if the relay has said that the client is revoked.
func (d *Desk) SetClientState(ctx context.Context, clientID, state string) error {
	f := Frame{Type: SetClientState, ClientID: clientID, State: state}
	s := &change{frame: f, held: true}
	d.mu.Lock()
	d.addChange(s)
	d.mu.Unlock()
	d.notify() // a superseded change may have finished
	d.awaitTurn(ctx, s)
	d.release(func(other *change) bool { return other == s })
	return d.until(ctx, "client_state", func() (bool, error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if !s.done {
			return false, nil
		}
		return true, s.err
	})
}
