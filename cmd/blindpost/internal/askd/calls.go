package askd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"blindpost/shared/client/skald"
)

func (s *server) dispatch(ctx context.Context, c caller, call Call) (Reply, error) {
	if call.Protocol != protocolVersion && call.Protocol != firstProtocol {
		return Reply{}, errors.New("the background process of another version has open requests: try again when they have ended, or run `blindpost daemon stop`")
	}
	if !call.Deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, call.Deadline)
		defer cancel()
	}
	if call.Op == OpPair {
		return s.pair(ctx, c, call)
	}
	inbox, err := s.inbox()
	if err != nil {
		return Reply{}, err
	}
	switch call.Op {
	case OpAsk:
		return s.ask(ctx, inbox, call)
	case OpNotify:
		return Reply{}, s.notify(ctx, inbox, skald.Notification{Title: call.Notification.Title, Body: call.Notification.Body})
	case OpPhones:
		return Reply{Phones: s.phones(inbox)}, nil
	case OpRemove:
		return s.remove(ctx, inbox, call.Name)
	}
	return Reply{}, fmt.Errorf("the background process does not know the call %q", call.Op)
}

func (s *server) ask(ctx context.Context, inbox *skald.Inbox, call Call) (Reply, error) {
	a, err := inbox.Ask(ctx, call.Request)
	if errors.Is(err, skald.ErrUnanswered) || err == nil && len(inbox.Phones()) > 1 {
		// A phone that slept has the card until its expiry, and must find somebody who says that it is gone.
		s.mu.Lock()
		s.stayLocked(call.Deadline)
		s.mu.Unlock()
	}
	return Reply{Answer: &a, Phone: s.name(a.From)}, err
}

func (s *server) notify(ctx context.Context, inbox *skald.Inbox, n skald.Notification) error {
	err := inbox.Notify(ctx, n)
	var texts []string
	for _, part := range parts(err) {
		if e, ok := errors.AsType[*skald.NotifyError](part); ok {
			texts = append(texts, fmt.Sprintf("not accepted for %s: %v", s.name(e.Phone), failure(e.Err)))
		}
	}
	if len(texts) > 0 {
		return &Failure{Text: strings.Join(texts, "; ")}
	}
	return err
}
