package agentknock

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"
)

// start runs a client against a mock relay. Each step scripts one connection, which is dropped when the step
// returns.
func start(t *testing.T, acts ...step) *Session {
	c := &Client{Relay: run(t, acts...), DeviceID: aRequest, ID: aClient, Token: NewToken()}
	s := c.Start(t.Context(), SessionOptions{Pause: time.Millisecond})
	t.Cleanup(s.Stop)
	return s
}

func (s *Session) ask() *Exchange { return s.Begin(aRequest, json.RawMessage(`"request"`)) }

// late refuses the first upgrade, so that Begin is called without a connection and must send on the next one.
var late = step{status: http.StatusServiceUnavailable}

// An exchange completes although the connection is lost at each of its stages.
func TestSessionRecovers(t *testing.T) {
	s := start(t, late,
		step{run: func(r *relayConn) { r.expect(messageOf(Request)) }}, // no acknowledgement: resend
		step{run: func(r *relayConn) { r.expect(messageOf(Request)); r.send(frameOf(Ack, Request)) }},
		step{run: func(r *relayConn) { // acknowledged: resume
			r.expect(frameOf(Resume, ""))
			r.send(stateOf("open", "delivered", "absent", "absent"))
		}},
		step{run: func(r *relayConn) {
			r.expect(frameOf(Resume, ""))
			r.send(stateOf("open", "delivered", "accepted", "absent"), messageOf(Response))
			r.expect(frameOf(Ack, Response)) // before the completion
			r.expect(messageOf(Completion))
			other := messageOf(Response)
			other.Payload = json.RawMessage(`"another"`)
			r.send(other) // acknowledged, and otherwise ignored
			r.expect(frameOf(Ack, Response))
		}},
		step{run: func(r *relayConn) {
			r.expect(frameOf(Ack, Response))
			r.expect(messageOf(Completion))
			r.send(frameOf(Ack, Completion))
			r.drain()
		}},
	)
	x := s.ask()
	if err := errors.Join(x.Accepted(soon(t)), x.Delivered(soon(t))); err != nil {
		t.Fatal(err)
	}
	payload, err := x.Response(soon(t))
	if err != nil || string(payload) != `"response"` {
		t.Fatalf("the response is %s, %v, want the relay's payload", payload, err)
	}
	if err := x.Complete(soon(t), json.RawMessage(`"completion"`)); err != nil {
		t.Fatal(err)
	}
	if payload, err := x.Response(soon(t)); err != nil || string(payload) != `"response"` {
		t.Errorf("Response after Complete = %s, %v, want the first response", payload, err)
	}
}

func TestSessionFailures(t *testing.T) {
	for name, c := range map[string]struct {
		acts []step
		want func(err error, s *Session) bool
	}{
		"a final error": {
			[]step{late, {run: func(r *relayConn) { r.expect(messageOf(Request)); r.send(errorOf("INVALID_REQUEST_ID", 0)); r.drain() }}},
			func(err error, _ *Session) bool {
				var e *RelayError
				return errors.As(err, &e) && e.Code == "INVALID_REQUEST_ID"
			},
		},
		"an error about nothing in particular": {
			[]step{late, {run: func(r *relayConn) {
				r.expect(messageOf(Request))
				r.send(Frame{Type: Error, Code: "CLIENT_INACTIVE", Text: "no"})
				r.drain()
			}}},
			func(err error, _ *Session) bool {
				var e *RelayError
				return errors.As(err, &e) && e.Code == "CLIENT_INACTIVE"
			},
		},
		"inactive": {
			[]step{late, {run: func(r *relayConn) { r.expect(messageOf(Request)); r.send(frameOf(Inactive, "")); r.drain() }}},
			func(err error, _ *Session) bool { return errors.Is(err, ErrInactive) },
		},
		"expired": {
			[]step{late, {run: func(r *relayConn) {
				r.expect(messageOf(Request))
				r.send(stateOf("expired", "discarded", "absent", "absent"))
				r.drain()
			}}},
			func(err error, _ *Session) bool { return errors.Is(err, ErrInactive) },
		},
		"suspended": {
			[]step{late, {run: func(r *relayConn) { r.expect(messageOf(Request)); r.close(4002) }}},
			func(err error, s *Session) bool { return CodeOf(s.Err()) == 4002 && CodeOf(err) == 4002 },
		},
		"not let in": {
			[]step{late, {status: http.StatusForbidden}},
			func(err error, s *Session) bool {
				var no *Refusal
				return errors.As(s.Err(), &no) && no.Status == http.StatusForbidden
			},
		},
		"a fault of the relay": {
			[]step{late, {run: func(r *relayConn) { r.send(messageOf(Request)); r.drain() }}},
			func(err error, s *Session) bool {
				var fault *Fault
				return errors.As(s.Err(), &fault)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, c.acts...)
			_, err := s.ask().Response(soon(t))
			if err == nil || !c.want(err, s) {
				t.Errorf("Response = %v and Err = %v, want this case's error", err, s.Err())
			}
		})
	}
}

// After a retryable error, the session waits as long as the relay asks, then reconnects and resends.
func TestSessionHonoursRetryAfter(t *testing.T) {
	const pause = 150 * time.Millisecond
	var told time.Time
	s := start(t,
		step{status: http.StatusTooManyRequests, header: map[string]string{"Retry-After": "0"}}, late,
		step{run: func(r *relayConn) {
			r.expect(messageOf(Request))
			told = time.Now()
			r.send(errorOf("RATE_LIMITED", pause))
			r.drain()
		}},
		step{run: func(r *relayConn) {
			if waited := time.Since(told); waited < pause {
				r.t.Errorf("the session waited %v, want at least the requested pause", waited)
			}
			r.expect(messageOf(Request))
			r.send(frameOf(Ack, Request))
			r.drain()
		}},
	)
	if err := s.ask().Accepted(soon(t)); err != nil {
		t.Fatal(err)
	}
}

// A request without an answer ends with its context.
func TestSessionWaitsEnd(t *testing.T) {
	s := start(t, step{run: func(r *relayConn) { r.drain() }})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := s.ask().Accepted(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Accepted = %v, want DeadlineExceeded", err)
	}
	s.Stop()
	if err := s.ask().Accepted(t.Context()); !errors.Is(err, context.Canceled) {
		t.Errorf("Accepted after Stop = %v, want Canceled", err)
	}
}
