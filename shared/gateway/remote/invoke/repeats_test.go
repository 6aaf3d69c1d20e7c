package invoke

import (
	"context"
	"errors"
	"slices"
	"testing"

	"blindpost/shared/gateway"
)

// recordingFront lists the messages that it has accepted, each as "connection:data".
type recordingFront struct {
	pipingFront
	err     error
	outcome gateway.Outcome
	written []string
}

func (f *recordingFront) Post(_ context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	if f.err == nil && f.outcome == gateway.Sent {
		f.written = append(f.written, string(c)+":"+string(m.Data))
	}
	return f.outcome, f.err
}

func (f *recordingFront) Stat(context.Context, gateway.Conn) (gateway.Stat, error) {
	return gateway.Stat{}, f.err
}

// newFilter has the connections "a", with a challenge, and "b", without one.
func newFilter() (repeatFilter, *recordingFront) {
	front := &recordingFront{outcome: gateway.Sent}
	h := &handler{}
	h.peers.Store(gateway.Conn("a"), &peer{challenge: []byte("challenge")})
	h.peers.Store(gateway.Conn("b"), &peer{})
	return repeatFilter{front, h}, front
}

func message(data string, onceID uint64) gateway.Message {
	return gateway.Message{Data: []byte(data), OnceID: onceID}
}

func mustPost(t *testing.T, f repeatFilter, c gateway.Conn, m gateway.Message) {
	t.Helper()
	if outcome, err := f.Post(t.Context(), c, m); outcome != gateway.Sent || err != nil {
		t.Fatalf("Post(%q) = %v, %v, want Sent", m.Data, outcome, err)
	}
}

func TestFilterDropsOnlyRepeats(t *testing.T) {
	for _, tt := range []struct {
		name          string
		first, second gateway.Message
		secondConn    gateway.Conn
		want          []string
	}{
		{"a challenge", message("challenge", 0), message("challenge", 0), "a", []string{"a:challenge"}},
		{"a notice", message("x", 1), message("x", 1), "a", []string{"a:x"}},
		{"a phone that pairs again", message("x", 1), message("x", 2), "a", []string{"a:x", "a:x"}},
		{"two phones with one id", message("x", 1), message("y", 1), "a", []string{"a:x", "a:y"}},
		{"a later connection", message("x", 1), message("x", 1), "b", []string{"a:x", "b:x"}},
		{"a message without an id", message("x", 0), message("x", 0), "a", []string{"a:x", "a:x"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, front := newFilter()
			mustPost(t, f, "a", tt.first)
			mustPost(t, f, tt.secondConn, tt.second)
			if !slices.Equal(front.written, tt.want) {
				t.Errorf("the front wrote %q, want %q", front.written, tt.want)
			}
		})
	}
}

func TestRefusedPostDoesNotCountAsPosted(t *testing.T) {
	for _, m := range []gateway.Message{message("challenge", 0), message("notice", 1)} {
		f, front := newFilter()
		front.err = gateway.ErrGone
		if _, err := f.Post(t.Context(), "a", m); !errors.Is(err, gateway.ErrGone) {
			t.Errorf("Post(%q) before the connection is open = %v, want ErrGone", m.Data, err)
		}
		front.err = nil
		front.outcome = gateway.Dropped
		if outcome, err := f.Post(t.Context(), "a", m); outcome != gateway.Dropped || err != nil {
			t.Errorf("Post(%q) to a slow reader = %v, %v, want Dropped", m.Data, outcome, err)
		}
		front.outcome = gateway.Sent
		mustPost(t, f, "a", m)
		if len(front.written) != 1 {
			t.Errorf("the front wrote %q, want the retry of %q", front.written, m.Data)
		}
	}
}

func TestRepeatToAClosedConnectionIsGone(t *testing.T) {
	f, front := newFilter()
	mustPost(t, f, "a", message("notice", 1))
	front.err = gateway.ErrGone
	if _, err := f.Post(t.Context(), "a", message("notice", 1)); !errors.Is(err, gateway.ErrGone) {
		t.Errorf("Post of a repeat = %v, want ErrGone", err)
	}
}

func TestFilterForgetsTheOldestMessage(t *testing.T) {
	f, front := newFilter()
	for id := range uint64(maxRemembered + 1) {
		mustPost(t, f, "a", message("notice", id+1))
	}
	front.written = nil
	mustPost(t, f, "a", message("notice", 2))
	if len(front.written) != 0 {
		t.Errorf("the front wrote %q for the second oldest message, want nothing", front.written)
	}
	mustPost(t, f, "a", message("notice", 1))
	if len(front.written) != 1 {
		t.Errorf("the front wrote %q for the oldest message, want it once more", front.written)
	}
}
