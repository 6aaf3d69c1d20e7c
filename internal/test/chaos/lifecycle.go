package chaos

import (
	"context"
	"sync/atomic"
	"time"
)

// lifecycle is an agent that in each round pairs a new phone, authorises it, sends it messages and
// revokes it. Each step is retried until the relay confirms it. The later steps check that a confirmed
// change survives any crash of the relay.
type lifecycle struct {
	s     *scenario
	agent *member
	stay  *member // a phone that stays authorised all the time
	size  int

	conn   *peer
	last   error // the error of the last attempt
	rounds atomic.Int64
}

// retry does something with a connection of the agent, again and again until it
// works. It reports false when ctx has ended before.
func (h *lifecycle) retry(ctx context.Context, do func(agent *peer) error) bool {
	for ctx.Err() == nil {
		err := h.withAgent(ctx, do)
		if err == nil {
			return true
		}
		if h.conn != nil {
			h.conn.abort()
			h.conn = nil
		}
		if ctx.Err() == nil {
			h.last = err
			h.s.checkDisconnect(h.agent, err, nil)
		}
		sleep(ctx, 20*time.Millisecond)
	}
	return false
}

func (h *lifecycle) withAgent(ctx context.Context, do func(agent *peer) error) error {
	if h.conn == nil {
		conn, err := h.s.connect(ctx, h.agent, dialOptions{})
		if err != nil {
			return err
		}
		h.conn = conn
	}
	return do(h.conn)
}

// visit connects a phone until it has received every message that was accepted for it.
func (h *lifecycle) visit(ctx context.Context, phone *member) error {
	p, err := h.s.connect(ctx, phone, dialOptions{})
	if err != nil {
		return err
	}
	defer p.leave()
	// The relay sends a mailbox in batches, so one round trip (a barrier) may not cover all of it.
	for {
		before := h.s.ledger.arrivals.Load()
		if _, err := p.barrier(); err != nil {
			return err
		}
		if h.s.ledger.arrivedAt(phone.id) {
			return nil
		}
		if h.s.ledger.arrivals.Load() == before {
			time.Sleep(time.Millisecond)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// round takes one new phone from pairing to revocation. It reports false if ctx ends first.
func (h *lifecycle) round(ctx context.Context) bool {
	phone := h.s.register(h.s.members.newPhone(h.agent))
	wasRevoked := false
	var token []byte
	steps := []func(agent *peer) error{
		func(agent *peer) (err error) {
			token, err = h.s.pair(ctx, agent, phone, dialOptions{})
			return err
		},
		func(*peer) error { return h.checkTokenUsed(ctx, token) },
		func(*peer) error { return h.checkRefused(ctx, phone) }, // still pending
		func(agent *peer) error { return agent.authorize(h.stay, phone) },
		func(agent *peer) error { return h.write(agent, phone) },
		func(*peer) error { return h.visit(ctx, phone) },
		func(agent *peer) error { return h.write(agent, h.stay) },
		func(agent *peer) error { return h.write(agent, phone) }, // what revocation takes away
		func(agent *peer) error {
			if !wasRevoked {
				wasRevoked = true // from here on the relay may drop what waits
				h.s.ledger.forget(phone.id)
			}
			return agent.authorize(h.stay)
		},
		func(*peer) error { return h.checkRefused(ctx, phone) },
		func(*peer) error { return h.visit(ctx, h.stay) },
	}
	for _, step := range steps {
		if !h.retry(ctx, step) {
			return false
		}
	}
	h.rounds.Add(1)
	return true
}

// write sends some stored messages.
func (h *lifecycle) write(agent *peer, to *member) error {
	before := agent.refusals()
	var messages []Message
	for range 4 {
		messages = append(messages, h.s.ledger.Write(h.agent.id, to.id, false))
	}
	if err := agent.post(h.size, messages...); err != nil {
		return err
	}
	refused, err := agent.barrier()
	if err != nil {
		return err
	}
	if refused == before {
		h.s.ledger.accept(messages...)
	}
	return nil
}

// checkRefused makes sure that a phone is not let in.
func (h *lifecycle) checkRefused(ctx context.Context, phone *member) error {
	p, err := h.s.connect(ctx, phone, dialOptions{})
	if err == nil {
		p.abort()
		h.s.ledger.ReportFault("%s was let in without being authorised", phone)
		return nil
	}
	if refusedWith(err, "unauthorized") {
		return nil
	}
	return err
}

// checkTokenUsed makes sure that a token that has paired a phone pairs no other.
func (h *lifecycle) checkTokenUsed(ctx context.Context, token []byte) error {
	other := h.s.members.newPhone(h.agent)
	err := h.s.introduce(ctx, other, token, dialOptions{})
	switch {
	case err == nil:
		h.s.ledger.ReportFault("a pairing token of %s has paired two phones", h.agent)
	case refusedWith(err, "pairing_closed"):
	default:
		return err
	}
	return nil
}

// run goes on, round after round, until stop is closed and the last round is
// finished; then it ends.
func (h *lifecycle) run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(h.s.t.Context())
	defer cancel()
	go func() {
		select {
		case <-stop:
			time.AfterFunc(stepTimeout, cancel)
		case <-ctx.Done():
		}
	}()
	for {
		select {
		case <-stop:
			h.end()
			return
		default:
		}
		if !h.round(ctx) {
			h.s.ledger.ReportFault("the lifecycle of %s makes no progress: %v", h.agent, h.last)
			return
		}
	}
}

// end ends everything in order: the phone that stays gets what is left for it.
func (h *lifecycle) end() {
	h.s.t.Helper()
	if h.conn != nil {
		h.conn.leave()
		h.conn = nil
	}
	if err := h.visit(h.s.t.Context(), h.stay); err != nil {
		h.s.t.Errorf("the visit of %s failed: %v", h.stay, err)
	}
}

// lifecycles sets up n lifecycles that send messages of size bytes.
func (s *scenario) lifecycles(n, size int) []*lifecycle {
	s.t.Helper()
	var all []*lifecycle
	for _, g := range s.newGroups(n, 1) {
		all = append(all, &lifecycle{s: s, agent: g.agent, stay: g.phones[0], size: size})
	}
	return all
}
