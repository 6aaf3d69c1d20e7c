package agentknock

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws/wsutil"
)

// manualRelay is a mock relay in a synctest bubble. It answers only what the test tells it to.
type manualRelay struct {
	t     *testing.T
	conns chan net.Conn
	conn  net.Conn
}

func newManualRelay(t *testing.T) (*manualRelay, *Relay) {
	r := &manualRelay{t: t, conns: make(chan net.Conn, 1)}
	return r, inMemory(func(c net.Conn) {
		upgrade(c)
		r.conns <- c
		<-t.Context().Done()
	})
}

// accept waits for the next connection.
func (r *manualRelay) accept() {
	r.conn = <-r.conns
	synctest.Wait()
}

// read returns the frames that the peer sends within a second.
func (r *manualRelay) read() (frames []string) {
	_ = r.conn.SetReadDeadline(time.Now().Add(time.Second))
	for {
		data, err := wsutil.ReadClientText(r.conn)
		if err != nil {
			return frames
		}
		frames = append(frames, string(data))
	}
}

func (r *manualRelay) expect(frames ...Frame) {
	r.t.Helper()
	var want []string
	for _, f := range frames {
		want = append(want, string(f.Encode()))
	}
	if got := r.read(); !slices.Equal(got, want) {
		r.t.Fatalf("the relay read %s, want %s", got, want)
	}
}

func (r *manualRelay) send(f Frame) {
	r.t.Helper()
	if err := say(r.conn, f); err != nil {
		r.t.Fatal(err)
	}
}

// nth returns f for the nth exchange.
func nth(n int, f Frame) Frame {
	f.RequestID = nthID(n)
	return f
}

// A completion discards a response whose acknowledgement was lost, and the device then gets no receipt.
func TestCompletionFollowsTheAckAfterAReconnect(t *testing.T) {
	for name, tt := range map[string]struct{ exchanges, completed int }{
		"while the session repeats its frames": {exchanges: 5, completed: 4},
		"of an exchange that it has forgotten": {exchanges: keepIdle + 5, completed: 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, relay := newManualRelay(t)
				s := (&Client{ID: aClient, Relay: relay}).Start(t.Context(), SessionOptions{})
				t.Cleanup(s.Stop)
				r.accept()
				go discard(r.conn)
				var all []*Exchange
				for n := range tt.exchanges {
					all = append(all, s.Begin(nthID(n), json.RawMessage(`1`)))
					r.send(nth(n, messageOf(Response)))
					synctest.Wait()
				}
				s.Drop()
				r.accept()
				x := all[tt.completed]
				go func() { _ = x.Complete(t.Context(), json.RawMessage(`2`)) }()
				synctest.Wait()

				got := slices.DeleteFunc(r.read(), func(f string) bool { return !strings.Contains(f, x.ID()) })
				ack := string(nth(tt.completed, frameOf(Ack, Response)).Encode())
				if len(got) < 2 || got[0] != ack {
					t.Errorf("the relay read %s, want the ack before the completion", got)
				}
			})
		})
	}
}

// withThreeResponses runs a test on a desk that has sent the responses 0, 1 and 2, none of which is answered.
func withThreeResponses(t *testing.T, test func(*testing.T, *manualRelay, *Desk)) {
	synctest.Test(t, func(t *testing.T) {
		r, relay := newManualRelay(t)
		d := NewDevice(relay, time.Now()).Start(t.Context(), DeskOptions{})
		t.Cleanup(d.Stop)
		r.accept()
		go func() {
			for n := range 3 {
				payload := messageOf(Response).Payload
				d.Respond(aClient, nthID(n), payload)
				clear(payload)
			}
		}()
		r.expect(nthResponse(0), nthResponse(1), nthResponse(2))
		test(t, r, d)
	})
}

func nthResponse(n int) Frame { return nth(n, messageOf(Response)) }

// revocation concerns another client than the responses, so it does not wait for their answers.
var revocation = Frame{Type: SetClientState, ClientID: "01K2ENXDTW1P3XAR4J7V7C9D0J", State: "revoked"}

func TestDeskRepeatsOperationsInOrder(t *testing.T) {
	withThreeResponses(t, func(t *testing.T, r *manualRelay, d *Desk) {
		go func() { _ = d.SetClientState(t.Context(), revocation.ClientID, "revoked") }()
		r.expect(revocation)
		go d.Respond(aClient, nthID(3), messageOf(Response).Payload)
		r.expect(nthResponse(3))
		r.send(nth(0, frameOf(Ack, Response)))
		r.send(nth(1, frameOf(Inactive, "")))
		r.expect()

		d.Drop()
		r.accept()
		r.expect(nthResponse(2), revocation, nthResponse(3), nth(0, frameOf(Resume, "")))
	})
}

func TestDeskRetriesARefusedResponseLast(t *testing.T) {
	withThreeResponses(t, func(_ *testing.T, r *manualRelay, _ *Desk) {
		r.send(nth(0, errorOf("CAPACITY_EXCEEDED", time.Second)))
		r.accept()
		r.expect(nthResponse(1), nthResponse(2), nthResponse(0))
	})
}

func TestDeskRetriesARefusedChangeLast(t *testing.T) {
	withThreeResponses(t, func(t *testing.T, r *manualRelay, d *Desk) {
		go func() { _ = d.SetClientState(t.Context(), revocation.ClientID, "revoked") }()
		r.expect(revocation)
		go d.Respond(aClient, nthID(3), messageOf(Response).Payload)
		r.expect(nthResponse(3))
		r.send(Frame{Type: Error, Code: "RATE_LIMITED", Text: "no", Retryable: true, RetryAfter: time.Second})
		r.accept()
		r.expect(nthResponse(0), nthResponse(1), nthResponse(2), nthResponse(3), revocation)
	})
}

func TestDeskReportsTheRefusalOfAChangeRequestedOffline(t *testing.T) {
	withThreeResponses(t, func(t *testing.T, r *manualRelay, d *Desk) {
		d.Drop()
		synctest.Wait()
		revoked := make(chan error, 1)
		go func() { revoked <- d.SetClientState(t.Context(), revocation.ClientID, "revoked") }()
		r.accept()
		r.expect(nthResponse(0), nthResponse(1), nthResponse(2), revocation)
		r.send(Frame{Type: Error, Code: "INVALID_CLIENT_STATE", Text: "no"})
		if err := <-revoked; err == nil {
			t.Error("SetClientState = nil, want the refusal of its only attempt")
		}
	})
}

// A program may exit after any of these calls. The mock's network has no buffer, so a call that waits for its
// write cannot return before the relay reads.
func TestDeskWritesBeforeItReturns(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	again := []Frame{nthResponse(0), nthResponse(1), nthResponse(2)}
	for name, tt := range map[string]struct {
		reconnects bool
		call       func(*Desk)
		want       []Frame
	}{
		"Respond": {
			call: func(d *Desk) { d.Respond(aClient, nthID(3), messageOf(Response).Payload) },
			want: []Frame{nthResponse(3)},
		},
		"SetClientState with a context that has ended": {
			call: func(d *Desk) { _ = d.SetClientState(cancelled, revocation.ClientID, "revoked") },
			want: []Frame{revocation},
		},
		"Opened": {
			reconnects: true,
			call:       func(d *Desk) { _ = d.Opened(context.Background(), 2) },
			want:       again,
		},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeResponses(t, func(t *testing.T, r *manualRelay, d *Desk) {
				if tt.reconnects {
					d.Drop()
					r.accept()
				}
				var returned atomic.Bool
				go func() {
					tt.call(d)
					returned.Store(true)
				}()
				synctest.Wait()
				if returned.Load() {
					t.Error("the call returned before the relay had read anything")
				}
				r.expect(tt.want...)
				if !returned.Load() {
					t.Error("the call has not returned after its write")
				}
			})
		})
	}
}

func TestDeskStopsDuringABlockedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, relay := newManualRelay(t)
		d := NewDevice(relay, time.Now()).Start(t.Context(), DeskOptions{})
		r.accept() // and never read
		for n := range 3 {
			go d.Respond(aClient, nthID(n), json.RawMessage(`1`))
		}
		synctest.Wait()
		began := time.Now()
		d.Stop()
		if took := time.Since(began); took > stopWait {
			t.Errorf("Stop took %v, want at most %v", took, stopWait)
		}
	})
}
