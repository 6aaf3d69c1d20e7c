package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// peerConn is the test's side of one connection, as a client or as a device. Its methods fail the
// test and may be called only by the test's own goroutine.
type peerConn struct {
	t    *testing.T
	r    *relay
	name string
	role peer.Role
	conn *peer.Conn
	// seen holds the frames received so far, by keyOf. The protocol allows repeats, which are skipped.
	seen map[string]bool
	// optional lists frames that the relay may send, by keyOf. They are skipped.
	optional []string
	// barrier is the resume that wantNoMoreFrames sends. If it has no request id, a fresh one is used.
	barrier peer.Frame
}

func (r *relay) newPeerConn(t *testing.T, name string, role peer.Role, conn *peer.Conn) *peerConn {
	e := &peerConn{t: t, r: r, name: name, role: role, conn: conn, seen: make(map[string]bool)}
	t.Cleanup(func() {
		if waiting := conn.Waiting(); t.Failed() && len(waiting) > 0 {
			t.Logf("%s has unread:\n\t%s", name, strings.Join(waiting[:min(5, len(waiting))], "\n\t"))
		}
		conn.Drop()
	})
	return e
}

// send sends a frame.
func (e *peerConn) send(fs ...peer.Frame) {
	e.t.Helper()
	for _, f := range fs {
		if err := e.conn.Send(stepContext(e.t), f); err != nil {
			e.t.Fatalf("%s failed to send %s: %v", e.name, f, err)
		}
	}
}

// sendText sends any text. The relay may hang up in the middle of it, so an error is
// no failure: the scenario goes on to say what the relay answers.
func (e *peerConn) sendText(text string) { _ = e.conn.SendText(stepContext(e.t), []byte(text)) }

// keyOf returns a frame's encoding, by which frames are compared.
func keyOf(f peer.Frame) string { return string(f.Encode()) }

func (e *peerConn) repeats(f peer.Frame) bool {
	switch f.Type {
	case peer.Message, peer.Ack, peer.Receipt, peer.ClientState:
		return e.seen[keyOf(f)]
	}
	return false
}

// frame returns the next frame that is neither a repeat nor optional.
func (e *peerConn) frame() (peer.Frame, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	for {
		f, err := e.conn.Next(ctx)
		if err != nil {
			return f, err
		}
		key := keyOf(f)
		if !e.repeats(f) && !slices.Contains(e.optional, key) {
			e.seen[key] = true
			return f, nil
		}
	}
}

// forgetSeen clears the record of received frames, so that their repeats are not skipped.
func (e *peerConn) forgetSeen() { clear(e.seen) }

// mayGet allows frames that the specification leaves open.
func (e *peerConn) mayGet(fs ...peer.Frame) {
	for _, f := range fs {
		e.optional = append(e.optional, keyOf(f))
	}
}

// next takes the next frame, which has to be there.
func (e *peerConn) next(what string) peer.Frame {
	e.t.Helper()
	f, err := e.frame()
	if err != nil {
		e.t.Fatalf("%s wants %s: %v", e.name, what, err)
	}
	return f
}

// want wants exactly these frames, in this order.
func (e *peerConn) want(fs ...peer.Frame) {
	e.t.Helper()
	for _, want := range fs {
		got := e.next(want.String())
		if want.Type == peer.Error {
			e.wantError(want, got)
			continue
		}
		if e.r.Processes && ackBefore(want, got) {
			got = e.next(want.String())
		}
		if keyOf(got) != keyOf(want) {
			e.t.Fatalf("%s wants %s, gets %s", e.name, want, got)
		}
	}
}

// ackBefore reports whether a frame is the ack that goes before the receipt that is wanted. A
// process cannot know whether another one has sent the ack, perhaps on an earlier socket, so it
// repeats it.
func ackBefore(want, got peer.Frame) bool {
	return want.Type == peer.Receipt && got.Type == peer.Ack &&
		got.ClientID == want.ClientID && got.RequestID == want.RequestID && got.Kind == want.Kind
}

// wantError compares what a peer may rely on in an error: all but the text, and the
// code only if it is named.
func (e *peerConn) wantError(want, got peer.Frame) {
	e.t.Helper()
	if got.Type != peer.Error || got.ClientID != want.ClientID || got.RequestID != want.RequestID || got.Retryable != want.Retryable ||
		(want.Code != "" && got.Code != want.Code) {
		e.t.Fatalf("%s wants %s, gets %s", e.name, want, got)
	}
}

// wantNoMoreFrames is a barrier. It checks that the relay has handled all that this peer sent, and
// has sent no frame that the scenario has not read.
func (e *peerConn) wantNoMoreFrames() {
	e.t.Helper()
	if e.barrier.RequestID != "" {
		e.send(e.barrier)
		if f := e.next("state"); (f.Type != peer.State && f.Type != peer.Inactive) || f.RequestID != e.barrier.RequestID {
			e.t.Fatalf("%s wants nothing but the answer to its resume, gets %s", e.name, f)
		}
		return
	}
	never := peer.Frame{Type: peer.Resume, ClientID: e.barrier.ClientID, RequestID: newID()}
	if never.ClientID == "" {
		never.ClientID = newID()
	}
	e.send(never)
	never.Type = peer.Inactive
	e.want(never)
}

// wantClosed expects the relay to close the connection without sending another frame. On a front
// with close codes, the code must be one of codes, if any are given.
func (e *peerConn) wantClosed(codes ...int) {
	e.t.Helper()
	f, err := e.frame()
	switch {
	case err == nil:
		e.t.Fatalf("%s wants the connection to close, gets %s", e.name, f)
	case !errors.Is(err, peer.ErrClosed):
		e.t.Fatalf("%s wants the connection to close: %v", e.name, err)
	}
	e.wantCode(err, codes...)
}

func (e *peerConn) wantCode(err error, codes ...int) {
	e.t.Helper()
	if !e.r.CloseCodes {
		return
	}
	code := peer.CodeOf(err)
	if code < 0 || (len(codes) > 0 && !slices.Contains(codes, code)) {
		e.t.Fatalf("%s wants close code %v, gets %v", e.name, codes, err)
	}
	if what := e.r.secrets.In([]byte(err.Error())); what != "" {
		e.t.Fatalf("%s: the close reason leaks %s", e.name, what)
	}
}

// wantEnd wants the end of the connection, whatever comes before it.
func (e *peerConn) wantEnd(codes ...int) {
	e.t.Helper()
	for {
		_, err := e.frame()
		if err == nil {
			continue
		}
		if !errors.Is(err, peer.ErrClosed) {
			e.t.Fatalf("%s wants the end of the connection: %v", e.name, err)
		}
		e.wantCode(err, codes...)
		return
	}
}

// wantRejected wants a frame to be rejected: an error that is not retryable, or the close code for
// an invalid frame, or both. It reports whether the connection is over.
func (e *peerConn) wantRejected(what string) (over bool) {
	e.t.Helper()
	f, err := e.frame()
	switch {
	case errors.Is(err, peer.ErrClosed):
		e.wantCode(err, 1008)
		return true
	case err != nil:
		e.t.Fatalf("%s wants %s to be rejected: %v", e.name, what, err)
	case f.Type != peer.Error || f.Retryable:
		e.t.Fatalf("%s wants %s to be rejected, gets %s", e.name, what, f)
	}
	if found := e.r.secrets.In([]byte(f.Text)); found != "" {
		e.t.Errorf("%s: the error leaks %s", e.name, found)
	}
	// If the relay closes the connection, it does so before it answers the next frame.
	_ = e.conn.Send(stepContext(e.t), peer.Frame{Type: peer.Resume, ClientID: e.clientID(), RequestID: newID()})
	_, err = e.frame()
	switch {
	case errors.Is(err, peer.ErrClosed):
		e.wantCode(err, 1008)
		return true
	case err != nil:
		e.t.Fatalf("%s after %s: %v", e.name, what, err)
	}
	return false
}

func (e *peerConn) clientID() string {
	if e.barrier.ClientID != "" {
		return e.barrier.ClientID
	}
	return newID()
}

// close sends a close frame first. drop does not.
func (e *peerConn) close() { e.conn.Close() }
func (e *peerConn) drop()  { e.conn.Drop() }

// raw is any JSON text as payload.
func raw(text string) json.RawMessage { return json.RawMessage(text) }
