package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// These tests dial from several addresses. Only Linux gives all of 127.0.0.0/8 to its loopback interface by default.

func (s *limitServer) wantUpgrade(from string, want int) net.Conn {
	s.t.Helper()
	nc, status, err := s.ask(from, upgradeRequest)
	if err != nil || status != want {
		s.t.Fatalf("upgrade from %s = %d, %v, want %d", from, status, err, want)
	}
	return nc
}

func (s *limitServer) sockets() int {
	s.srv.connLimiter.mu.Lock()
	defer s.srv.connLimiter.mu.Unlock()
	return s.srv.connLimiter.n
}

// One address keeps opening sockets. It is held to its limit whatever it sends on them, and other
// addresses are not affected.
func TestOneAddressKeepsNobodyOut(t *testing.T) {
	for name, request := range map[string]string{"keep-alive": askHealth, "silence": "", "half a request": "GET /hea"} {
		t.Run(name, func(t *testing.T) {
			s := newLimitServer(t, func(o *Options) {
				o.MaxConns = 20
				o.MaxConnsPerIP = 10
			})
			for range 60 {
				if request == "" {
					_, _ = s.dial("127.0.0.1")
				} else if request == askHealth {
					_, _, _ = s.ask("127.0.0.1", request)
				} else if nc, err := s.dial("127.0.0.1"); err == nil {
					_, _ = io.WriteString(tls.Client(nc, s.tls), request)
				}
				if n := s.sockets(); n > 10 {
					t.Fatalf("the server holds %d sockets, want at most 10", n)
				}
			}
			s.wantUpgrade("127.0.0.2", 101)
			if s.obs.limits()[LimitSocketsPerIP] < 40 {
				t.Errorf("limits hit: %v, want LimitSocketsPerIP at least 40 times", s.obs.limits())
			}
		})
	}
}

// When many addresses fill the server with plain HTTP sockets, those are closed to make room for WebSockets.
func TestSocketsOfManyAddressesYield(t *testing.T) {
	s := newLimitServer(t, func(o *Options) {
		o.MaxConns = 20
		o.MaxConnsPerIP = 10
	})
	member := s.wantUpgrade("127.0.0.2", 101)
	for n := range 100 {
		_, _, _ = s.ask(fmt.Sprintf("127.0.1.%d", n%12+1), askHealth)
		if n := s.sockets(); n > 20+spare {
			t.Fatalf("the server holds %d sockets, want at most %d", n, 20+spare)
		}
	}
	for n := range 10 {
		s.wantUpgrade(fmt.Sprintf("127.0.2.%d", n+1), 101)
	}
	if s.obs.limits()[LimitSockets] == 0 {
		t.Error("LimitSockets was never reported")
	}
	_ = member.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	var late net.Error
	if _, err := member.Read(make([]byte, 1)); !errors.As(err, &late) || !late.Timeout() {
		t.Errorf("Read on the first WebSocket = %v, want a timeout because it is still open", err)
	}
}

// WebSockets are at their cap. The address with the most makes room for one with none.
func TestWebSocketsYield(t *testing.T) {
	s := newLimitServer(t, func(o *Options) { o.MaxConns = 6 })
	first := s.wantUpgrade("127.0.0.1", 101)
	for range 5 {
		s.wantUpgrade("127.0.0.1", 101)
	}
	s.wantUpgrade("127.0.0.1", 503)
	for n := range 4 {
		s.wantUpgrade(fmt.Sprintf("127.0.2.%d", n+1), 101)
	}
	s.wantUpgrade("127.0.0.1", 503)
	for start := time.Now(); s.sockets() > 6+2; time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > 10*time.Second {
			t.Fatalf("%d sockets are open, want at most 8", s.sockets())
		}
	}
	for id := range 4 {
		if e := s.rec.WaitDisconnect(t, s.rec.WaitConnects(t, 10)[5-id]); e.Code != gateway.CloseTryLater {
			t.Errorf("the newest are closed with %d, want 1013", e.Code)
		}
	}
	_ = first.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	var late net.Error
	if _, err := first.Read(make([]byte, 1)); !errors.As(err, &late) || !late.Timeout() {
		t.Errorf("Read on the oldest WebSocket = %v, want a timeout because it is still open", err)
	}
}
