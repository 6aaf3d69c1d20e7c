package browser

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"blindpost/internal/card"
	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

const (
	// maxPhones bounds what visitors can make the relay keep. One more revokes the oldest.
	maxPhones = 8
	// whileAsleep is how many notifications a phone finds when it wakes.
	whileAsleep = 5
	// requestTTL ends the story of a visitor who has left. It begins again if they come back.
	requestTTL = time.Hour
	// helloTimeout is how long the first request waits for a phone to name its features.
	helloTimeout = 5 * time.Second
)

// story is what the agent says to each phone. It asks for an approval. When the phone has answered
// and gone to sleep, it sends some notifications and asks again. The agent's events call it one by one.
type story struct {
	inbox  *skald.Inbox
	run    context.Context // of the inbox
	phones []*phone        // the oldest first
}

type phone struct {
	key    skald.PublicKey
	digits string
	// stop ends the goroutine that talks to the phone; telling says that there is one.
	stop    context.CancelFunc
	telling atomic.Bool
	offline atomic.Bool
	left    chan struct{} // holds one if offline may have become true
	spoke   chan struct{} // holds one if a message has come
}

func (s *story) event(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.PairingRequested:
		if s.find(e.Peer.Key) == nil {
			s.welcome(ctx, e.PairingRequest)
		}
	case skald.Message:
		if p := s.find(e.From); p != nil {
			s.hear(ctx, p, e.Payload.Kind)
		}
	case skald.PresenceChange:
		if p := s.find(e.Peer); p != nil {
			p.offline.Store(!e.Online)
			signal(p.left)
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *story) find(key skald.PublicKey) *phone {
	if i := slices.IndexFunc(s.phones, func(p *phone) bool { return p.key == key }); i >= 0 {
		return s.phones[i]
	}
	return nil
}

// welcome lets a phone in without a comparison: this agent is part of the relay, and guards nothing.
func (s *story) welcome(ctx context.Context, r skald.PairingRequest) {
	if len(s.phones) == maxPhones {
		s.dismiss(ctx, s.phones[0])
	}
	p := &phone{key: r.Peer.Key, digits: r.Fingerprint.String(), left: make(chan struct{}, 1), spoke: make(chan struct{}, 1)}
	s.phones = append(s.phones, p)
	_ = s.inbox.Agent().ApproveUncompared(ctx, p.key) // the next connection declares it otherwise
	s.begin(p)
}

func (s *story) dismiss(ctx context.Context, p *phone) {
	p.stop()
	s.phones = slices.DeleteFunc(s.phones, func(q *phone) bool { return q == p })
	_ = s.inbox.Agent().Revoke(ctx, p.key) // the next connection declares it otherwise
	_ = s.inbox.Agent().Forget(p.key)      // fails only for a client that is unknown or authorised
}

func (s *story) hear(ctx context.Context, p *phone, kind skald.Kind) {
	if kind == skald.KindLogout {
		s.dismiss(ctx, p)
		return
	}
	signal(p.spoke)
	s.begin(p)
}

// begin starts the story of a phone, unless it is being told.
func (s *story) begin(p *phone) {
	if p.telling.Swap(true) {
		return
	}
	telling, stop := context.WithCancel(s.run)
	p.stop = stop
	service := inbox.Of(s.inbox)
	go func() {
		defer p.telling.Store(false)
		defer stop()
		p.tell(telling, service)
	}()
}

// tell returns when a request gets no answer. It ignores notifications that fail: the connection is
// then gone, and the page shows that.
func (p *phone) tell(ctx context.Context, service *inbox.Service) {
	only := inbox.Options{Phones: []inbox.Key{p.key}}
	say := func(format string, args ...any) {
		_ = service.Notify(ctx, inbox.Notification{Body: fmt.Sprintf(format, args...)}, only)
	}
	say("We are paired. My digits are %s. A real agent asks you to compare them first.", p.digits)
	select {
	case <-p.spoke:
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
			case <-p.left:
			case <-ctx.Done():
				return
			}
		}
		for n := range whileAsleep {
			say("Message %d of %d, sent while you slept.", n+1, whileAsleep)
		}
	}
}
