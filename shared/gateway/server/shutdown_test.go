package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

func TestShutdownSpreadsItsCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		chance := []float64{0.9, 0.1, 0.5, 0, 0.3}
		var drawn int
		s, dial := bubble(t, rec, func(o *Options) {
			o.Rand = func() float64 { drawn++; return chance[(drawn-1)%len(chance)] }
		})
		start := time.Now()
		var mu sync.Mutex
		var closedAt []time.Duration
		for range chance {
			p := dial()
			go func() {
				if op, b, err := p.next(); err != nil || op != ws.OpBinary || string(b) != "last words" {
					t.Errorf("got frame %#x %q, %v, want the last words", op, b, err)
				}
				if err := p.leave(gateway.CloseGoingAway); err != nil {
					t.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				closedAt = append(closedAt, time.Since(start))
			}()
		}
		for _, id := range rec.WaitConnects(t, len(chance)) {
			if _, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("last words")}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait() // one that is still being accepted would be closed at once
		if err := s.Shutdown(t.Context(), 10*time.Second); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		want := []time.Duration{0, 1 * time.Second, 3 * time.Second, 5 * time.Second, 9 * time.Second}
		if !slices.Equal(closedAt, want) {
			t.Errorf("closed at %v, want %v", closedAt, want)
		}
		for _, id := range rec.WaitConnects(t, len(chance)) {
			if e := rec.WaitDisconnect(t, id); e.Code != gateway.CloseGoingAway || e.Reason != "shutdown" {
				t.Errorf("Disconnect has code %d %q, want 1001 shutdown", e.Code, e.Reason)
			}
		}
	})
}

// Shutdown waits for running handlers, but gives up when its context ends.
func TestShutdownWaitsForHandlers(t *testing.T) {
	for _, patient := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			rec := gatewaytest.NewRecorder()
			var handlerErr error
			rec.OnFrame = func(ctx context.Context, _ gateway.FrameEvent) (gateway.FrameResult, error) {
				select {
				case <-time.After(30 * time.Second):
				case <-ctx.Done():
					handlerErr = ctx.Err()
				}
				return gateway.FrameResult{}, nil
			}
			s, dial := bubble(t, rec)
			p := dial()
			id := rec.WaitConnects(t, 1)[0]
			p.send(text("work"))
			synctest.Wait()
			start := time.Now()
			wait := 10 * time.Second
			if patient {
				wait = time.Minute
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			var left sync.WaitGroup
			defer left.Wait()
			left.Go(func() {
				if _, err := p.closed(gateway.CloseGoingAway); err != nil {
					t.Error(err)
				}
			})
			err := s.Shutdown(ctx, 0)
			switch {
			case patient && (err != nil || handlerErr != nil || time.Since(start) != 30*time.Second):
				t.Errorf("shutdown: %v after %v, handler: %v, want no errors after 30s", err, time.Since(start), handlerErr)
			case !patient && (!errors.Is(err, context.DeadlineExceeded) || time.Since(start) != wait):
				t.Errorf("shutdown: %v after %v, want DeadlineExceeded after 10s", err, time.Since(start))
			}
			synctest.Wait()
			if !patient && handlerErr == nil {
				t.Error("the handler's context was not cancelled")
			}
			rec.WaitDisconnect(t, id)
			rec.Check(t)
		})
	}
}

// A connection whose Connect is still running when Shutdown begins must be closed too.
func TestShutdownDuringConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		rec.OnConnect = func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
			time.Sleep(5 * time.Second)
			return gateway.ConnectResult{}, nil
		}
		s, dial := bubble(t, rec)
		shut := make(chan error, 1)
		go func() {
			time.Sleep(time.Second)
			shut <- s.Shutdown(t.Context(), 0)
		}()
		if err := dial().leave(gateway.CloseGoingAway); err != nil {
			t.Error(err)
		}
		if err := <-shut; err != nil {
			t.Fatal(err)
		}
		if e := rec.WaitDisconnect(t, rec.WaitConnects(t, 1)[0]); e.Code != gateway.CloseGoingAway {
			t.Errorf("Disconnect has code %d, want 1001", e.Code)
		}
	})
}

// During a shutdown, upgrades and readiness checks that still arrive get a 503.
func TestShutdownRefuses(t *testing.T) {
	rec := gatewaytest.NewRecorder()
	s := newServer(t, rec)
	addr := serve(t, s)
	s.gate.close() // as Shutdown does first
	if res, body := ask(t, addr, upgradeRequest); res.StatusCode != 503 || !strings.Contains(body, "shutting_down") {
		t.Errorf("answer is %d %q, want 503 shutting_down", res.StatusCode, body)
	}
	if res, _ := ask(t, addr, "GET /readyz HTTP/1.1\r\nHost: relay\r\n\r\n"); res.StatusCode != 503 {
		t.Errorf("readyz: %d, want 503", res.StatusCode)
	}
	if res, _ := ask(t, addr, "GET /healthz HTTP/1.1\r\nHost: relay\r\n\r\n"); res.StatusCode != 200 {
		t.Errorf("healthz: %d, want 200", res.StatusCode)
	}
}

// When its context ends, Serve stops accepting, but open connections continue.
func TestServeEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *Server
		rec := echo(&s)
		s = newServer(t, rec)
		ctx, cancel := context.WithCancel(t.Context())
		l := newPipeListener()
		done := make(chan error, 1)
		go func() { done <- s.Serve(ctx, l) }()
		p := upgraded(t, l.dial())
		cancel()
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
		p.send(text("still there?"))
		p.want(ws.OpText, "still there?")
		var left sync.WaitGroup
		defer left.Wait()
		left.Go(func() {
			if err := p.leave(gateway.CloseGoingAway); err != nil {
				t.Error(err)
			}
		})
		if err := s.Shutdown(t.Context(), 0); err != nil {
			t.Error(err)
		}
	})
}

// stubbornListener blocks in Accept until it has been closed twice, so that a test can act between
// the two calls of Close.
type stubbornListener struct {
	first, second chan struct{}
	closes        atomic.Int32
}

func (l *stubbornListener) Accept() (net.Conn, error) {
	<-l.second
	return nil, net.ErrClosed
}

func (l *stubbornListener) Close() error {
	switch l.closes.Add(1) {
	case 1:
		close(l.first)
		return nil
	case 2:
		close(l.second)
	}
	return net.ErrClosed
}

func (l *stubbornListener) Addr() net.Addr { return &net.TCPAddr{} }

// Both Shutdown and the end of Serve's context close the listener. Finding it already closed must
// not make Shutdown fail.
func TestShutdownAfterTheEndOfServe(t *testing.T) {
	s := newServer(t, gatewaytest.NewRecorder())
	l := &stubbornListener{first: make(chan struct{}), second: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx, l) }()
	cancel()
	<-l.first
	if err := s.Shutdown(t.Context(), 0); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("serve: %v", err)
	}
}
