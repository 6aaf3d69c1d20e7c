package skald

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Errors of an [Inbox].
var (
	// ErrNoPhone says that no client is authorised.
	ErrNoPhone = errors.New("no phone is paired")
	// ErrUnanswered says that a request was sent, and that its context ended before an answer came.
	ErrUnanswered = errors.New("no answer")
	// ErrInboxFull says that a request has waited in vain for room in the list.
	ErrInboxFull = errors.New("other open requests fill the phone's list")
)

var errInboxStopped = errors.New("the inbox has stopped")

// InboxConfig configures an [Inbox].
type InboxConfig struct {
	// AgentConfig is for the agent of the inbox. OnEvent gets every event, after the inbox has seen it.
	AgentConfig
	// Label names this computer on the cards.
	Label string
	// ConnectTimeout is how long a request or notification that the relay does not have yet waits
	// for a connection; default 10 s.
	ConnectTimeout time.Duration
}

// Inbox is an agent that asks its phones. It keeps the list of open requests, sends it when it changes
// and when a phone asks for it, acknowledges responses, and revokes a phone that logs out. The list is
// in memory only. All methods are safe for concurrent use; Ask and Notify must not be called from OnEvent.
type Inbox struct {
	agent   *Agent
	cfg     InboxConfig
	wake    chan struct{} // holds one if publish must look again
	ran     atomic.Bool
	stopped context.Context // ends with Run; its cause is why
	stop    context.CancelCauseFunc

	mu       sync.Mutex
	listed   []*openRequest // oldest first
	waiting  []*openRequest // for room in the list
	version  uint64         // counts the changes of listed
	phones   map[PublicKey]*phoneView
	acks     []*pendingAck
	accepted []response // the last ones that have settled a request
	pace     pace
	// downSince is zero while there is a connection; downCause is why the last one or the last attempt ended.
	downSince time.Time
	downCause error
}

// openRequest is a call of Ask. What changes is guarded by Inbox.mu.
type openRequest struct {
	card
	id      string
	ctx     context.Context
	expires time.Time // by the wall clock, which goes on while the computer sleeps; zero is never

	listedAt uint64 // the first version of the list that has it; 0 while it waits
	sent     bool   // it has left for a phone
	refused  map[PublicKey]error

	done   chan struct{} // closed when result and err are set
	result Answer
	err    error
}

func (r *openRequest) expired(now time.Time) bool {
	return !r.expires.IsZero() && !now.Before(r.expires)
}

// response identifies the payload of a phone.
type response struct {
	from PublicKey
	id   string
}

// maxAccepted is how many accepted responses are remembered, so that a copy gets the same ack.
const maxAccepted = 256

// NewInbox makes an inbox and its agent. It does not connect: see Run.
func NewInbox(cfg InboxConfig) (*Inbox, error) {
	if cfg.ConnectTimeout < 0 {
		return nil, errors.New("config: ConnectTimeout is negative")
	}
	setDefault(&cfg.ConnectTimeout, 10*time.Second)
	in := &Inbox{cfg: cfg, wake: make(chan struct{}, 1), phones: map[PublicKey]*phoneView{}, downSince: time.Now()}
	in.stopped, in.stop = context.WithCancelCause(context.Background())
	agent := cfg.AgentConfig
	agent.OnEvent = func(ctx context.Context, e Event) {
		in.handle(ctx, e)
		if cfg.OnEvent != nil {
			cfg.OnEvent(ctx, e)
		}
	}
	var err error
	if in.agent, err = NewAgent(agent); err != nil {
		return nil, err
	}
	return in, nil
}

// Agent returns the agent, for pairing and revoking. The inbox runs it.
func (in *Inbox) Agent() *Agent { return in.agent }

// Phones returns the authorised clients.
func (in *Inbox) Phones() []Peer {
	return slices.DeleteFunc(in.agent.Peers(), func(p Peer) bool { return p.Status != StatusAuthorized })
}

// Run is [Agent.Run] for an inbox, and may be called once. When it ends, open requests fail and are withdrawn.
func (in *Inbox) Run(ctx context.Context) error {
	if in.ran.Swap(true) {
		return ErrRunning
	}
	// The agent outlives ctx by the last withdrawals.
	agentCtx, stopAgent := context.WithCancel(context.WithoutCancel(ctx))
	defer stopAgent()
	release := context.AfterFunc(ctx, func() { in.stop(errInboxStopped) })
	defer release()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() {
		defer stopAgent()
		in.publish(&tasks)
	})
	err := in.agent.Run(agentCtx)
	in.stop(cmp.Or(err, errInboxStopped))
	return err
}

// Ask puts a request to all phones and returns the first answer. The deadline of ctx is the request's
// expiry; when ctx ends, the request is withdrawn and no later answer counts. A request for which the list
// has no room waits until others have left.
//
// If ctx ends after the request was sent, the error is [ErrUnanswered] and wraps the cause of ctx. Any
// other error says that it could not be asked, or not be kept open: [ErrNoPhone], [ErrNotConnected],
// [ErrTooLarge], [ErrInboxFull], the [RelayError] with which the relay has refused it for all phones, or
// the error of Run.
func (in *Inbox) Ask(ctx context.Context, req Request) (Answer, error) {
	r, err := in.open(ctx, req)
	if err != nil {
		return Answer{}, err
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for began := time.Now(); ; {
		select {
		case <-r.done:
			return r.result, r.err
		case <-ctx.Done():
		case <-in.stopped.Done():
		case <-tick.C:
		}
		phones := in.Phones()
		in.change(func() {
			if err := in.hopelessLocked(r, phones, began); err != nil {
				in.settleLocked(r, Answer{}, err)
			}
		})
	}
}

func (in *Inbox) open(ctx context.Context, req Request) (*openRequest, error) {
	// Random, because an answer may wait for days and must never fit a later request.
	id, err := NewUUID(in.agent.rand)
	if err != nil {
		return nil, err
	}
	r := &openRequest{id: id, ctx: ctx, refused: map[PublicKey]error{}, done: make(chan struct{})}
	item := InboxItem{RequestID: id, CreatedAt: time.Now().UnixMilli()}
	if deadline, ok := ctx.Deadline(); ok {
		r.expires, item.ExpiresAt = deadline.Round(0), deadline.UnixMilli()
	}
	if r.card, err = newCard(req, item, in.cfg.Label); err != nil {
		return nil, err
	}
	if len(in.Phones()) == 0 {
		return nil, ErrNoPhone
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	in.agent.retryIfDown()
	in.change(func() {
		in.waiting = append(in.waiting, r)
		in.admitLocked()
	})
	return r, nil
}

// hopelessLocked returns why a request cannot get an answer any more, or nil.
func (in *Inbox) hopelessLocked(r *openRequest, phones []Peer, began time.Time) error {
	ended := context.Cause(r.ctx)
	if ended == nil && r.expired(time.Now()) {
		ended = context.DeadlineExceeded
	}
	switch {
	case in.stopped.Err() != nil:
		return context.Cause(in.stopped)
	case len(phones) == 0:
		return ErrNoPhone
	case r.sent && ended != nil:
		return fmt.Errorf("%w: %w", ErrUnanswered, ended)
	case r.sent:
		return nil
	case ended == nil:
		return cmp.Or(r.refusal(phones), in.outageLocked(began))
	case r.listedAt == 0:
		return ErrInboxFull
	case !in.downSince.IsZero():
		return in.notConnectedLocked()
	}
	return fmt.Errorf("the relay has not taken the request: %w", ended)
}

// refusal returns an error if the relay has refused the request for all phones.
func (r *openRequest) refusal(phones []Peer) (err error) {
	for _, p := range phones {
		if err = r.refused[p.Key]; err == nil {
			return nil
		}
	}
	return err
}

// change changes the state, and has publish look at it.
func (in *Inbox) change(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f()
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

// admitLocked moves the waiting requests that fit into the list.
func (in *Inbox) admitLocked() {
	room := maxListSize
	for _, r := range in.listed {
		room -= r.size
	}
	in.waiting = slices.DeleteFunc(in.waiting, func(r *openRequest) bool {
		if r.size > room {
			return false
		}
		in.version++
		room, r.listedAt, in.listed = room-r.size, in.version, append(in.listed, r)
		return true
	})
}

// settleLocked ends a request. The first call counts.
func (in *Inbox) settleLocked(r *openRequest, a Answer, err error) {
	if i := slices.Index(in.waiting, r); i >= 0 {
		in.waiting = slices.Delete(in.waiting, i, i+1)
	} else if i := slices.Index(in.listed, r); i >= 0 {
		in.listed = slices.Delete(in.listed, i, i+1)
		in.version++
		in.admitLocked()
	} else {
		return
	}
	r.result, r.err = a, err
	close(r.done)
}

func (in *Inbox) handle(ctx context.Context, e Event) {
	switch e := e.(type) {
	case Connected:
		in.change(func() {
			in.downSince = time.Time{}
			in.repeatLiveLocked(0)
		})
	case Disconnected:
		in.change(func() {
			if in.downCause = e.Err; e.WasConnected {
				in.downSince = time.Now()
			}
		})
	case Declared: // the phones have changed
		in.change(func() {})
	case Fault:
		if IsCode(e.Err, CodeRateLimited) || errors.Is(e.Err, ErrUnconfirmed) {
			in.change(func() { in.repeatLiveLocked(livePause) })
		}
	case Message:
		// Its sender may have been revoked while it waited in the queue.
		if p, ok := in.agent.ledger.peer(e.From); ok && p.Status == StatusAuthorized {
			in.message(ctx, e)
		}
	}
}

func (in *Inbox) message(ctx context.Context, m Message) {
	switch m.Payload.Kind {
	case KindInboxRequest:
		in.change(func() { in.phoneLocked(m.From).asks = true })
	case KindApprovalResponse, KindClarificationResponse, KindElicitationResponse:
		in.change(func() { in.acknowledgeLocked(response{m.From, m.Payload.ID}, in.acceptLocked(m)) })
	case KindLogout:
		_ = in.agent.Revoke(ctx, m.From) // it is stored first, and declared again with each connection
	}
}

// acceptLocked reports whether a response settles a request, or is a copy of one that has.
func (in *Inbox) acceptLocked(m Message) bool {
	this := response{m.From, m.Payload.ID}
	if slices.Contains(in.accepted, this) {
		return true
	}
	var to struct {
		RequestID string `json:"request_id"`
	}
	if m.Payload.Decode(&to) != nil {
		return false
	}
	i := slices.IndexFunc(in.listed, func(r *openRequest) bool { return r.id == to.RequestID })
	if i < 0 {
		return false
	}
	r := in.listed[i]
	a, ok := r.answer(m.Payload)
	if !ok || r.ctx.Err() != nil || r.expired(time.Now()) {
		return false
	}
	a.From = m.From
	in.settleLocked(r, a, nil)
	in.accepted = append(in.accepted[max(0, len(in.accepted)-maxAccepted+1):], this)
	return true
}
