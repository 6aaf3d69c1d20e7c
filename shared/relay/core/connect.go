package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/rate"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file answers an upgrade request. The core checks the rate of new connections, lets the protocol decide, and
// saves the connection's record. On Lambda a front repeats a Connect whose answer was lost. The peer may have got
// the first answer after all, so the repeat is answered from the saved record, and is not counted again.

// Connect hands a new connection to the protocol that serves its path. A Connect that is delivered
// again gets the same answer.
func (s *Sessions) Connect(ctx context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	p := s.protocols.atPath(e.Path)
	if p.Dialect == nil {
		return Refuse(http.StatusNotFound, "not_found", "there is nothing at this path", noRetryAfter), nil
	}
	if p.Gatekeeper != nil {
		if res, ok := p.Gatekeeper.Precheck(e); !ok {
			s.env.Observer.Refused(p.name, "dialect")
			return res, nil
		}
	}
	c, err := s.runtime.earlierConnect(ctx, e.Conn)
	if err != nil {
		return gateway.ConnectResult{}, err
	}
	if sometimes.True(c != nil, "relay: a Connect comes again") {
		return s.repeatConnect(ctx, p, c, e)
	}
	ok, err := s.takeConnection(ctx, p, e)
	if err != nil {
		return gateway.ConnectResult{}, err
	}
	if !ok {
		s.env.Observer.Refused(p.name, "rate_limited")
		if p.Gatekeeper != nil {
			return p.Gatekeeper.RateLimited(rate.Length), nil
		}
		return Refuse(http.StatusTooManyRequests, "rate_limited", "too many new connections from this address", rate.Length), nil
	}
	res, err := s.open(ctx, p, e)
	if err != nil {
		// The protocol may have joined a member before it failed. One process undoes that now. Lambda leaves it,
		// because the Connect may be redelivered.
		err = errors.Join(err, s.runtime.connectFailed(ctx, s, e))
	}
	return res, err
}

// takeConnection counts a connection against its peer's own rate limit if the protocol recognises
// the peer, and otherwise against the limit of its address.
func (s *Sessions) takeConnection(ctx context.Context, p *Protocol, e gateway.ConnectEvent) (bool, error) {
	if p.Gatekeeper != nil {
		key, limit, err := p.Gatekeeper.Known(ctx, e)
		switch {
		case err != nil:
			return false, err
		case key != table.Key{}:
			if limit == 0 {
				return true, nil
			}
			return s.counters.Take(ctx, key, limit)
		}
	}
	return s.counters.TakeAddress(ctx, e.RemoteIP)
}

// open lets the protocol decide about a new connection, and saves its record if it is accepted.
func (s *Sessions) open(ctx context.Context, p *Protocol, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	c := &Conn{ID: e.Conn, Dialect: p.name, At: s.env.Now()}
	s.conns.state.opened(e.Conn, e.RemoteIP)
	res, err := p.Dialect.Connect(ctx, c, e)
	if err != nil {
		return res, err
	}
	if !res.Accepted() {
		s.conns.state.forget(e.Conn)
		s.env.Observer.Refused(p.name, "dialect")
		return res, nil
	}
	if c.Joined() {
		return res, s.conns.Save(ctx, c) // Join has created the record
	}
	err = s.conns.Save(ctx, c, table.IfAbsent())
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: another Connect saved the record") {
		// Either the table's client has repeated our write after a lost answer, or a second delivery of this Connect
		// runs at the same time. The peer must get one answer, such as one challenge, so the saved record wins.
		if c, err = s.conns.Load(ctx, e.Conn); err == nil && c != nil {
			return s.repeatConnect(ctx, p, c, e)
		}
		if err == nil {
			err = fmt.Errorf("open connection %s: %w", e.Conn, table.ErrBusy) // it has ended already
		}
	}
	if err != nil {
		return res, err
	}
	return s.enforceDeadline(ctx, c, e, res)
}

// enforceDeadline implements [Conn.OpenBy] for an accepted connection whose record is saved.
func (s *Sessions) enforceDeadline(ctx context.Context, c *Conn, e gateway.ConnectEvent, res gateway.ConnectResult) (gateway.ConnectResult, error) {
	if c.timeout == nil {
		return res, nil
	}
	// If the clock has been set back by an hour since c.At, the deadline is an hour away, and a silent peer could stay for
	// that long. Its time then counts from now.
	now := s.env.Now()
	c.timeout.At = clock.Bounded(c.At, now, 0).Add(c.timeout.At.Sub(c.At))
	switch {
	case !now.Before(c.timeout.At):
		s.env.Observer.Refused(c.Dialect, "internal")
		s.env.Log.WarnContext(ctx, "a connection has taken too long to open", "conn", c.ID)
		return Refuse(http.StatusServiceUnavailable, "busy", "the relay is too slow at the moment", noRetryAfter), s.Disconnect(ctx, abnormalEnd(e))
	case e.QueuesJobs:
		res.Jobs = append(res.Jobs, *c.timeout)
		return res, nil
	}
	return res, s.jobs.enqueue(ctx, *c.timeout)
}

// repeatConnect answers a Connect from the record that an earlier delivery has saved. It saves
// nothing, because the connection may be in use by now.
func (s *Sessions) repeatConnect(ctx context.Context, p *Protocol, c *Conn, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if c.Dialect != p.name {
		return gateway.ConnectResult{}, fmt.Errorf("open connection %s: its id belongs to a connection of another dialect", c.ID)
	}
	c.again = true
	res, err := p.Dialect.Connect(ctx, c, e)
	if sometimes.True(errors.Is(err, ErrReplaced), "relay: a replaced Connect comes again") {
		// The first delivery joined, and the peer has since connected again. The newer connection must stay.
		res = Refuse(http.StatusConflict, "replaced", "there is a newer connection", noRetryAfter)
		err = nil
	}
	if err != nil {
		return res, err
	}
	if res.Accepted() {
		return s.enforceDeadline(ctx, c, e, res)
	}
	// The first delivery was accepted, and this one is not. No front reports the end of a refused connection, so the
	// record and any join are undone here.
	s.env.Observer.Refused(p.name, "dialect")
	return res, s.Disconnect(ctx, abnormalEnd(e))
}

// abnormalEnd stands for the Disconnect that no front sends for a connection that never opened.
func abnormalEnd(e gateway.ConnectEvent) gateway.DisconnectEvent {
	return gateway.DisconnectEvent{Conn: e.Conn, Code: gateway.CloseAbnormal, At: e.At}
}

// noRetryAfter is the argument of Refuse for a refusal that names no time to try again.
const noRetryAfter = 0

// Refuse makes the answer that refuses an upgrade: an HTTP status, and a JSON body with a code and a
// message.
func Refuse(status int, code, message string, retryAfter time.Duration) gateway.ConnectResult {
	body := map[string]any{"error": code, "message": message}
	h := http.Header{"Content-Type": {"application/json"}}
	if retryAfter > 0 {
		body["retryable"] = true
		body["retry_after_ms"] = retryAfter.Milliseconds()
		h.Set("Retry-After", fmt.Sprint(int64((retryAfter+time.Second-1)/time.Second)))
	}
	b, _ := json.Marshal(body) // strings, a bool and a number always encode
	return gateway.ConnectResult{Status: status, Header: h, Body: b}
}
