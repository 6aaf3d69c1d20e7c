package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

// A connection is registered before Connect runs, so other goroutines can reach it before it is open.

func inBothKinds(t *testing.T, test func(*testing.T, gateway.ConnectResult)) {
	for _, pipe := range []bool{false, true} {
		t.Run(fmt.Sprintf("pipe=%t", pipe), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, gateway.ConnectResult{Pipe: pipe}) })
		})
	}
}

// A function may post before its answer to Connect has reached the front. The race detector checks that the two do not collide.
func TestPostDuringConnect(t *testing.T) {
	inBothKinds(t, func(t *testing.T, res gateway.ConnectResult) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec)
		post := func(id gateway.Conn) error {
			_, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("hello")})
			return err
		}
		rec.OnConnect = func(_ context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
			if err := post(e.Conn); !errors.Is(err, gateway.ErrGone) {
				t.Errorf("Post before Connect has returned = %v, want ErrGone", err)
			}
			go func() {
				for post(e.Conn) != nil {
					time.Sleep(time.Millisecond)
				}
			}()
			return res, nil
		}
		p := dial()
		p.want(ws.OpBinary, "hello")
		p.goAway(gateway.CloseNormal)
	})
}

// Eviction takes an address's newest connection, which in a flood is often still in Connect.
func TestEvictionDuringConnect(t *testing.T) {
	inBothKinds(t, func(t *testing.T, res gateway.ConnectResult) {
		rec := gatewaytest.NewRecorder()
		rec.OnConnect = func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
			time.Sleep(time.Second)
			return res, nil
		}
		_, l := bubbleListener(t, rec, func(o *Options) { o.MaxConns = 2 })
		dial := func(from string) *rawPeer {
			p := &rawPeer{Conn: l.dial(), t: t}
			t.Cleanup(func() { _ = p.Close() })
			p.send([]byte(upgradeWith("X-Forwarded-For: "+from, pipereceipt.Header+": "+pipereceipt.Version)))
			synctest.Wait()
			return p
		}
		oldest, evicted, newcomer := dial("203.0.113.1"), dial("203.0.113.1"), dial("203.0.113.2")
		// The evicted connection makes room only once, and its address keeps its last one.
		refusal, err := http.ReadResponse(bufio.NewReader(dial("203.0.113.3")), nil)
		if err != nil || refusal.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("a second newcomer got %v, %v, want 503", refusal, err)
		}
		_ = refusal.Body.Close()
		oldest.readUpgrade()
		newcomer.readUpgrade()
		if evicted.tryUpgrade() == nil {
			t.Fatal("the evicted connection has opened, so the server is over its limit")
		}
		if e := rec.WaitDisconnect(t, "c2"); e.Code != gateway.CloseTryLater {
			t.Errorf("Disconnect has code %d, want 1013", e.Code)
		}
	})
}

// The other side would forward its data to a transport that is not there yet.
func TestPipeBeforeTheTransport(t *testing.T) {
	s := newServer(t, gatewaytest.NewRecorder())
	c := newConn(s, "c")
	s.conns.add(c)
	c.accept(gateway.ConnectResult{Pipe: true}, nil)
	defer c.cut()
	if err := s.Pipe(t.Context(), "c", gateway.Side{Group: "g", ID: "p"}); !errors.Is(err, gateway.ErrGone) {
		t.Errorf("Pipe = %v, want ErrGone", err)
	}
}
