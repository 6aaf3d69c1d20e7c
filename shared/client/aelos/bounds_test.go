package aelos

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// A Line accepts a relay's largest frame (1 MiB, or about 1,400 KiB as base64), and refuses a message over 2 MiB.
func TestLineBoundsAMessage(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer ws.CloseNow()
		for _, size := range []int{1400 << 10, 2<<20 + 4} {
			_ = ws.Write(context.Background(), websocket.MessageText, []byte(strings.Repeat("A", size)))
		}
		_, _, _ = ws.Read(context.Background())
	}))
	defer server.Close()
	l, _, err := Dial(t.Context(), "ws"+strings.TrimPrefix(server.URL, "http"), DialOptions{Base64: true})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Abort()
	if m, err := l.Receive(t.Context()); err != nil || len(m.Data) < 1<<20 {
		t.Errorf("Receive of the largest frame = %d bytes, %v, want at least 1 MiB", len(m.Data), err)
	}
	if m, err := l.Receive(t.Context()); err == nil {
		t.Errorf("Receive returned %d bytes, want an error", len(m.Data))
	}
}

func nthTag(n int) string { return fmt.Sprintf("%08x", n) }

func TestBoatForgetsViewersThatHaveLeft(t *testing.T) {
	b := NewBoat(BoatConfig{})
	const viewers = 10_000
	for n := range viewers {
		if _, err := b.viewers(Viewers{Attach: []string{nthTag(n)}, Detach: []string{nthTag(n)}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, e, err := b.respond(Hs1{VS: nthTag(viewers - 2000)}); err != nil || e.(Rejected).Err != errLeft {
		t.Errorf("a late handshake: %v, %v, want a rejection with errLeft", e, err)
	}
	if _, _, err := b.respond(Hs1{VS: nthTag(0)}); err == nil {
		t.Error("the boat still remembers the first viewer, want it forgotten")
	}
}

func TestBoatBoundsItsViewers(t *testing.T) {
	b := NewBoat(BoatConfig{})
	for n := range 10_001 {
		if _, err := b.viewers(Viewers{Count: n + 1, Attach: []string{nthTag(n)}}); (err != nil) != (n == 10_000) {
			t.Fatalf("attaching viewer %d returned %v, want an error only above 10,000", n+1, err)
		}
	}
}
