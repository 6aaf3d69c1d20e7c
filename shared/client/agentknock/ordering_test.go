package agentknock

import (
	"encoding/json"
	"net"
	"slices"
	"strings"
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

// withThreeResponses runs a test on a desk that has sent response 0, and has been given responses 1 and 2.
func withThreeResponses(t *testing.T, o DeskOptions, test func(*testing.T, *manualRelay, *Desk)) {
	synctest.Test(t, func(t *testing.T) {
		r, relay := newManualRelay(t)
		d := NewDevice(relay, time.Now()).Start(t.Context(), o)
		t.Cleanup(d.Stop)
		r.accept()
		go func() {
			for n := range 3 {
				payload := messageOf(Response).Payload
				d.Respond(aClient, nthID(n), payload)
				clear(payload)
			}
		}()
		r.expect(nth(0, messageOf(Response)))
		test(t, r, d)
	})
}

func TestDeskSendsOperationsInTurn(t *testing.T) {
	withThreeResponses(t, DeskOptions{}, func(t *testing.T, r *manualRelay, d *Desk) {
		revoked := make(chan error, 1)
		go func() { revoked <- d.SetClientState(t.Context(), aClient, "revoked") }()
		r.send(nth(0, frameOf(Ack, Response)))
		r.expect(nth(1, messageOf(Response)))
		r.send(nth(0, frameOf(Ack, Response)))
		r.expect()

		d.Drop()
		r.accept()
		r.expect(nth(1, messageOf(Response)))
		r.send(nth(1, frameOf(Inactive, "")))
		r.expect(nth(2, messageOf(Response)))
		r.send(nth(2, errorOf("INVALID_REQUEST_ID", 0)))
		r.expect(Frame{Type: SetClientState, ClientID: aClient, State: "revoked"})
		r.send(Frame{Type: Error, Code: "INVALID_CLIENT_STATE", Text: "no"})
		r.expect(nth(0, frameOf(Resume, "")))
		if err := <-revoked; err == nil {
			t.Error("SetClientState = nil, want the refusal of its only attempt")
		}
	})
}

func TestDeskGoesOnWithoutAnAnswer(t *testing.T) {
	withThreeResponses(t, DeskOptions{}, func(_ *testing.T, r *manualRelay, _ *Desk) {
		time.Sleep(15 * time.Second)
		r.expect(nth(1, messageOf(Response)))
	})
}

func TestDeskGoesOnWhileOnMessageRuns(t *testing.T) {
	slow := DeskOptions{OnMessage: func(Incoming) { time.Sleep(time.Minute) }}
	withThreeResponses(t, slow, func(_ *testing.T, r *manualRelay, _ *Desk) {
		r.send(messageOf(Request))
		r.send(nth(0, frameOf(Ack, Response)))
		r.expect(nth(1, messageOf(Response)))
	})
}

func TestDeskRetriesARefusedResponseLast(t *testing.T) {
	withThreeResponses(t, DeskOptions{}, func(_ *testing.T, r *manualRelay, _ *Desk) {
		r.send(nth(0, errorOf("CAPACITY_EXCEEDED", time.Second)))
		r.accept()
		for _, n := range []int{1, 2, 0} {
			r.expect(nth(n, messageOf(Response)))
			r.send(nth(n, frameOf(Ack, Response)))
		}
	})
}

func TestDeskSendsWaitingResponsesAtStop(t *testing.T) {
	withThreeResponses(t, DeskOptions{}, func(_ *testing.T, r *manualRelay, d *Desk) {
		go d.Stop()
		r.expect(nth(1, messageOf(Response)), nth(2, messageOf(Response)))
	})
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
