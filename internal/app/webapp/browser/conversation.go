package browser

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

const (
	// maxPhones limits how many phones visitors can pair. Pairing another revokes the oldest.
	maxPhones = 8
	// whileAsleep is how many notifications a phone finds when it wakes.
	whileAsleep = 5
	// requestTTL ends the conversation of a visitor who has left. It begins again if they come back.
	requestTTL = time.Hour
	// helloTimeout is how long the first request waits for a phone to name its features.
	helloTimeout = 5 * time.Second
)

// conversation is the demo agent's scripted exchange with each phone. The agent asks for an approval. When
// the phone has answered and gone offline, it sends some notifications and asks again. The methods
// are called from the agent's event handler, so never concurrently.
type conversation struct {
	inbox  *skald.Inbox
	run    context.Context // of the inbox
	phones []*phone        // the oldest first
}

type phone struct {
	key    skald.PublicKey
	digits string
	// stop ends the goroutine that talks to the phone. active is set while it runs.
	stop            context.CancelFunc
	active          atomic.Bool
	offline         atomic.Bool
	presenceChanged chan struct{} // signals that offline may have changed
	received        chan struct{} // signals that a message has arrived
}

func (s *conversation) event(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.PairingRequested:
		if s.find(e.Peer.Key) == nil {
			s.approve(ctx, e.PairingRequest)
		}
	case skald.Message:
		if p := s.find(e.From); p != nil {
			s.onMessage(ctx, p, e.Payload.Kind)
		}
	case skald.PresenceChange:
		if p := s.find(e.Peer); p != nil {
			p.offline.Store(!e.Online)
			signal(p.presenceChanged)
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *conversation) find(key skald.PublicKey) *phone {
	if i := slices.IndexFunc(s.phones, func(p *phone) bool { return p.key == key }); i >= 0 {
		return s.phones[i]
	}
	return nil
}

// approve authorises a phone without comparing fingerprints. The demo agent is part of the relay,
// and protects nothing.
func (s *conversation) approve(ctx context.Context, r skald.PairingRequest) {
	if len(s.phones) == maxPhones {
		s.remove(ctx, s.phones[0])
	}
	p := &phone{key: r.Peer.Key, digits: r.Fingerprint.String(), presenceChanged: make(chan struct{}, 1), received: make(chan struct{}, 1)}
	s.phones = append(s.phones, p)
	_ = s.inbox.Agent().ApproveUncompared(ctx, p.key) // after an error, the next connection tells the relay
	s.begin(p)
}

func (s *conversation) remove(ctx context.Context, p *phone) {
	p.stop()
	s.phones = slices.DeleteFunc(s.phones, func(q *phone) bool { return q == p })
	_ = s.inbox.Agent().Revoke(ctx, p.key) // after an error, the next connection tells the relay
	_ = s.inbox.Agent().Forget(p.key)      // fails only for a client that is unknown or authorised
}

func (s *conversation) onMessage(ctx context.Context, p *phone, kind skald.Kind) {
	if kind == skald.KindLogout {
		s.remove(ctx, p)
		return
	}
	signal(p.received)
	s.begin(p)
}

// begin starts the conversation with a phone, unless it is already running.
func (s *conversation) begin(p *phone) {
	if p.active.Swap(true) {
		return
	}
	ctx, stop := context.WithCancel(s.run)
	p.stop = stop
	service := inbox.Of(s.inbox)
	go func() {
		defer p.active.Store(false)
		defer stop()
		p.converse(ctx, service)
	}()
}

// converse runs the conversation until a request gets no answer. It ignores notifications that fail:
// the connection is then gone, and the page shows that.
func (p *phone) converse(ctx context.Context, service *inbox.Service) {
	only := inbox.Options{Phones: []inbox.Key{p.key}}
	say := func(format string, args ...any) {
		_ = service.Notify(ctx, inbox.Notification{Body: fmt.Sprintf(format, args...)}, only)
	}
	say("We are paired. My digits are %s. A real agent asks you to compare them first.", p.digits)
	select {
	case <-p.received:
	case <-time.After(helloTimeout):
	case <-ctx.Done():
	}
	for backups := 3; ; backups++ {
		asking, cancel := context.WithTimeout(ctx, requestTTL)
		answer, err := service.Ask(asking, inbox.Request{Options: only, Card: card.Card{
			Type: card.Approval, Tool: "delete_backups", Title: fmt.Sprintf("May I delete %d old backups?", backups),
		}})
		cancel()
		if err != nil {
			return
		}
		outcome := "You said no, so the backups stay."
		if answer.Yes {
			outcome = "You said yes, so a real agent would delete them now."
		}
		say("%s Now switch to another tab, or close this one. I will write while you are away.", outcome)
		for !p.offline.Load() {
			select {
			case <-p.presenceChanged:
			case <-ctx.Done():
				return
			}
		}
		for n := range whileAsleep {
			say("Message %d of %d, sent while you slept.", n+1, whileAsleep)
		}
	}
}
