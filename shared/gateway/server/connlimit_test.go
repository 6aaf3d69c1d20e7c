package server

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/internal/test/util/transcript"
)

// limitServer is a TLS server that the tests of connection limits dial from several loopback addresses.
type limitServer struct {
	t   *testing.T
	srv *Server
	obs *counting
	rec *gatewaytest.Recorder
	at  net.Addr
	tls *tls.Config
}

func newLimitServer(t *testing.T, change func(*Options)) *limitServer {
	serverTLS, clientTLS := testCert()
	s := &limitServer{t: t, obs: &counting{}, rec: gatewaytest.NewRecorder(), tls: clientTLS}
	s.srv = newServer(t, s.rec, func(o *Options) {
		o.TLS = serverTLS
		o.TrustedProxies = nil
		o.Observer = s.obs
		change(o)
	})
	s.at = serve(t, s.srv)
	return s
}

// dial opens a socket from an address of this machine.
func (s *limitServer) dial(from string) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 10 * time.Second}
	nc, err := d.Dial("tcp", s.at.String())
	if err != nil {
		return nil, err
	}
	s.t.Cleanup(func() { _ = nc.Close() })
	return nc, nc.SetDeadline(time.Now().Add(20 * time.Second))
}

// ask sends a request over TLS and reads the answer; the socket stays open.
func (s *limitServer) ask(from, request string) (net.Conn, int, error) {
	nc, err := s.dial(from)
	if err != nil {
		return nil, 0, err
	}
	c := tls.Client(nc, s.tls)
	if _, err := io.WriteString(c, request); err != nil {
		return nil, 0, err
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return nil, 0, err
	}
	_ = res.Body.Close()
	if res.StatusCode == http.StatusServiceUnavailable && res.Header.Get("Retry-After") == "" {
		s.t.Error("the 503 response has no Retry-After")
	}
	return c, res.StatusCode, nil
}

const askHealth = "GET /healthz HTTP/1.1\r\nHost: relay\r\n\r\n"

// MaxConnsPerIP does not apply to a trusted proxy, but does apply to each client behind it.
func TestClientsBehindAProxy(t *testing.T) {
	s := newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.MaxConnsPerIP = 3 })
	addr := serve(t, s)
	for n := range 12 {
		want := map[bool]int{true: 101, false: 503}[n/4 < 3]
		nc, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		_, _ = io.WriteString(nc, upgradeWith(fmt.Sprintf("X-Forwarded-For: 203.0.113.%d", n%4)))
		res, err := http.ReadResponse(bufio.NewReader(nc), nil)
		if err != nil || res.StatusCode != want {
			t.Fatalf("connection %d: %v, %v, want %d", n, res, err, want)
		}
	}
	if res, _ := ask(t, addr, upgradeWith("X-Forwarded-For: 203.0.113.1")); res.StatusCode != 503 {
		t.Errorf("the fourth of one client: %d, want 503", res.StatusCode)
	}
	if res, _ := ask(t, addr, upgradeWith("X-Forwarded-For: 203.0.113.9")); res.StatusCode != 101 {
		t.Errorf("another client: %d, want 101", res.StatusCode)
	}
}

// A trusted proxy that omits X-Forwarded-For causes exactly one log line.
func TestProxyWithoutForwardedFor(t *testing.T) {
	var out transcript.Log
	addr := serve(t, newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&out, nil)) }))
	ask(t, addr, upgradeWith("X-Forwarded-For: 203.0.113.1"))
	ask(t, addr, askHealth) // the proxy's own health check
	if out.String() != "" {
		t.Errorf("the log has %q, want it empty", out.String())
	}
	for range 3 {
		ask(t, addr, upgradeRequest)
	}
	if n := strings.Count(out.String(), "X-Forwarded-For"); n != 1 {
		t.Errorf("the log has %d warnings, want 1: %s", n, out.String())
	}
}

// An idle connection waits seconds for another request; that of a proxy more than a minute.
func TestIdleKeepAlive(t *testing.T) {
	for name, c := range map[string]struct {
		trusted []netip.Prefix
		want    time.Duration
	}{"a client": {nil, keepAlive}, "a proxy": {loopback, proxyKeepAlive}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, l := bubbleListener(t, gatewaytest.NewRecorder(), func(o *Options) { o.TrustedProxies = c.trusted })
				nc := l.dial()
				defer nc.Close()
				br := bufio.NewReader(nc)
				for range 3 { // a request begins the wait again
					_, _ = io.WriteString(nc, askHealth)
					if _, err := http.ReadResponse(br, nil); err != nil {
						t.Fatal(err)
					}
					_, _ = br.Discard(len("ok"))
					time.Sleep(c.want - time.Second)
				}
				start := time.Now().Add(time.Second - c.want)
				if _, err := br.ReadByte(); !errors.Is(err, io.EOF) {
					t.Error(err)
				}
				if d := time.Since(start); d != c.want {
					t.Errorf("the idle connection was closed after %v, want %v", d, c.want)
				}
			})
		})
	}
}

// By default net/http answers this request itself, bypassing our rules for headers and bodies.
func TestOptionsForTheWholeServer(t *testing.T) {
	s := newLimitServer(t, func(*Options) {})
	if _, status, err := s.ask("127.0.0.1", "OPTIONS * HTTP/1.1\r\nHost: relay\r\n\r\n"); err != nil || status/100 != 4 {
		t.Errorf("OPTIONS * = %d, %v, want a 4xx status", status, err)
	}
}
