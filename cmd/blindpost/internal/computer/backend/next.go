package backend

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/client/skald"
)

func (s *server) next(p *params) (any, error) {
	const want = "a number of seconds that is not negative"
	const longest = 1e9 // seconds, which still fit a time.Duration
	var seconds float64
	hasTimeout := p.optional("timeout", &seconds, want)
	p.require(seconds >= 0, "timeout", want)
	if err := p.check(); err != nil {
		return nil, err
	}
	var timeout <-chan time.Time
	if hasTimeout {
		timeout = time.After(time.Duration(min(seconds, longest) * float64(time.Second)))
	}
	fetch, err := s.events.fetch()
	if err != nil {
		return nil, err
	}
	return later(func(ctx context.Context) (any, error) {
		select {
		case e := <-fetch:
			return e, nil
		case <-timeout:
			return s.events.cancel(fetch), nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}), nil
}

func (s *server) ack(p *params) (any, error) {
	var id string
	p.required("id", &id, "the id of a message")
	if err := p.check(); err != nil {
		return nil, err
	}
	m, err := s.events.ack(id)
	if err != nil {
		return nil, err
	}
	if m.Kind != skald.KindLogout {
		close(m.handled)
		return struct{}{}, nil
	}
	// The revocation is stored first. A crash in between then repeats the logout, and does not lose it.
	return s.decideToRevoke(m.Phone, func(ctx context.Context) (any, error) {
		if _, err := s.withdraw(ctx, m.Phone); err != nil && !errors.Is(err, errUnknownPhone) {
			s.stop(fmt.Errorf("failed to revoke a phone that has logged out: %w", err))
			return nil, context.Cause(s.calls)
		}
		close(m.handled)
		return struct{}{}, nil
	}), nil
}
