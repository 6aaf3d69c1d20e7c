package server

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/internal/util/fair"
	"blindpost/shared/gateway"
)

// The server limits how many TLS handshakes compute at once. A turn is the permit for one handshake.
// It ends when the server writes its reply, the connection closes, or maxWait passes.

// turnsOf returns a limiter for n concurrent TLS handshakes. One address may have up to most of
// them running or waiting.
func turnsOf(n, most int) *handshakes {
	return &handshakes{
		turns: fair.New[netip.Prefix](n), perIP: most, maxWait: 5 * time.Second,
		limits: func(netip.Addr) bool { return true }, refused: func() {},
	}
}

// takeTurns lets n connections of an address ask for a turn, one after another.
func takeTurns(t *testing.T, h *handshakes, from string, n int) (conns []*corkConn, errs []chan error) {
	t.Helper()
	for range n {
		k := &corkConn{Conn: discardConn{from: from}}
		done := make(chan error, 1)
		go func() { done <- h.begin(t.Context(), k) }()
		synctest.Wait() // so that they queue in this order
		conns = append(conns, k)
		errs = append(errs, done)
	}
	return conns, errs
}

type discardConn struct {
	net.Conn
	from string
}

func (discardConn) Write(p []byte) (int, error) { return len(p), nil }
func (discardConn) Close() error                { return nil }
func (d discardConn) RemoteAddr() net.Addr      { return &net.TCPAddr{IP: net.ParseIP(d.from)} }

const anAddress = "192.0.2.1"

func wantTurn(t *testing.T, who string, done chan error, want error) {
	t.Helper()
	synctest.Wait()
	select {
	case err := <-done:
		if err != want {
			t.Errorf("%s: begin = %v, want %v", who, err, want)
		}
	default:
		t.Errorf("%s: begin is still blocked, want it to have returned", who)
	}
}

func wantWaiting(t *testing.T, who string, done chan error) {
	t.Helper()
	synctest.Wait()
	select {
	case err := <-done:
		t.Errorf("%s: begin = %v, want it still blocked", who, err)
	default:
	}
}

func TestHandshakesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := turnsOf(2, 0)
		conns, errs := takeTurns(t, h, anAddress, 5)
		wantTurn(t, "the first", errs[0], nil)
		wantTurn(t, "the second", errs[1], nil)
		wantWaiting(t, "the third", errs[2])
		_, _ = conns[0].Write(nil) // writing the server's reply ends the turn
		_, _ = conns[0].Write(nil)
		_ = conns[0].Close()
		wantTurn(t, "the third", errs[2], nil)
		wantWaiting(t, "the fourth", errs[3])
		_ = conns[1].Close() // without an answer
		wantTurn(t, "the fourth", errs[3], nil)
		wantWaiting(t, "the fifth", errs[4])
		time.Sleep(h.maxWait - 1)
		wantWaiting(t, "the fifth", errs[4])
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		// The running turns also time out at this moment, so either result is valid.
		select {
		case err := <-errs[4]:
			if err != nil && err != errBusy {
				t.Error(err)
			}
		default:
			t.Error("the fifth waits longer than maxWait")
		}
		_, errs = takeTurns(t, h, anAddress, 1)
		wantTurn(t, "one more", errs[0], nil)
	})
}

func TestHandshakeGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := turnsOf(1, 0)
		held := netip.MustParsePrefix("192.0.2.9/32") // by a connection that does not end
		if err := h.turns.Take(t.Context(), held, 0); err != nil {
			t.Fatal(err)
		}
		conns, errs := takeTurns(t, h, anAddress, 2)
		time.Sleep(h.maxWait)
		for _, done := range errs {
			wantTurn(t, "one that has waited long", done, errBusy)
		}
		for _, k := range conns {
			_ = k.Close() // must not release a turn that it never had
		}
		_, errs = takeTurns(t, h, anAddress, 1)
		wantWaiting(t, "one more", errs[0])
		h.turns.Done(held)
		wantTurn(t, "one more", errs[0], nil)
	})
}

// A connection that ended while it waited holds no turn.
func TestHandshakeOfAClosedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := turnsOf(1, 0)
		conns, errs := takeTurns(t, h, anAddress, 2)
		wantTurn(t, "the first", errs[0], nil)
		_ = conns[1].Close()
		_ = conns[0].Close()
		wantTurn(t, "the second", errs[1], nil)
		_, errs = takeTurns(t, h, anAddress, 1)
		wantTurn(t, "one more", errs[0], nil)
	})
}

// One address floods the server. Its handshakes wait for each other, and are refused beyond its
// limit. Other addresses wait only for the running turns and for one turn of each waiting address.
func TestHandshakesOfAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 16
		h := turnsOf(2, most)
		refused := 0
		h.refused = func() { refused++ }
		h.limits = func(ip netip.Addr) bool { return ip.String() != "203.0.113.9" } // a trusted proxy
		flood, errs := takeTurns(t, h, anAddress, most+3)
		for i, done := range errs {
			switch {
			case i < 2:
				wantTurn(t, "a first one of the flood", done, nil)
			case i < most:
				wantWaiting(t, "one that has a place in the queue", done)
			default:
				wantTurn(t, "one that has no place in the queue", done, errBusy)
			}
		}
		if refused != 3 {
			t.Errorf("%d were refused, want 3", refused)
		}
		// Addresses in one /64 count as one, and a NAT64 address counts as the IPv4 address that it embeds.
		_, home := takeTurns(t, h, "2001:db8::1", 1)
		_, neighbour := takeTurns(t, h, "2001:db8::2", 1)
		_, again := takeTurns(t, h, "64:ff9b::192.0.2.1", 1)
		wantTurn(t, "the flood by another way", again[0], errBusy)
		_, proxy := takeTurns(t, h, "203.0.113.9", most+1)
		for _, k := range flood[:2] { // the turns that were taken when home came
			_ = k.Close()
		}
		wantTurn(t, "one more of the flood", errs[2], nil)
		wantTurn(t, "home", home[0], nil)
		wantWaiting(t, "another one of its network", neighbour[0])
		_ = flood[2].Close()
		wantTurn(t, "the proxy", proxy[0], nil)
		wantWaiting(t, "one more of the flood", errs[3])
		wantWaiting(t, "the last of the proxy", proxy[most])
	})
}

// Neither aborted handshakes nor established connections keep their turns.
func TestHandshakesOverTLS(t *testing.T) {
	serverTLS, clientTLS := testCert()
	s := newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.TLS = serverTLS })
	addr := serve(t, s)
	for range 3 * handshakeTurns() {
		nc, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		halfway := &cutConn{Conn: nc}
		_ = tls.Client(halfway, clientTLS).Handshake() // ends after its ClientHello
		_ = nc.Close()
	}
	var open sync.WaitGroup
	for range 3 * handshakeTurns() {
		open.Go(func() {
			nc, err := tls.Dial("tcp", addr.String(), clientTLS)
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { _ = nc.Close() })
		})
	}
	open.Wait()
}

// cutConn can write and not read.
type cutConn struct{ net.Conn }

func (cutConn) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// ALPN offers the protocol for ACME challenges, but not HTTP/2.
func TestProtocolsOffered(t *testing.T) {
	serverTLS, clientTLS := testCert()
	s := newServer(t, gatewaytest.NewRecorder(), func(o *Options) {
		o.TLS = serverTLS.Clone()
		o.TLS.NextProtos = []string{"h2", "http/1.1", "acme-tls/1"}
	})
	addr := serve(t, s)
	for _, c := range []struct {
		ask  []string
		want string
	}{
		{[]string{"acme-tls/1"}, "acme-tls/1"},
		{[]string{"h2", "http/1.1"}, "http/1.1"},
		{nil, ""},
	} {
		cfg := clientTLS.Clone()
		cfg.NextProtos = c.ask
		nc, err := tls.Dial("tcp", addr.String(), cfg)
		if err != nil {
			t.Errorf("asking for %v: %v", c.ask, err)
			continue
		}
		if got := nc.ConnectionState().NegotiatedProtocol; got != c.want {
			t.Errorf("asking for %v: got %q, want %q", c.ask, got, c.want)
		}
		_ = nc.Close()
	}
}

func TestSessionIsResumed(t *testing.T) {
	serverTLS, clientTLS := testCert()
	addr := serve(t, newServer(t, echoHandler{}, func(o *Options) { o.TLS = serverTLS }))
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		cfg := clientTLS.Clone()
		cfg.MaxVersion = version
		cfg.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		for i := range 3 {
			nc := dialTLS(t, addr, cfg)
			upgraded(t, nc)
			if got := nc.(*tls.Conn).ConnectionState().DidResume; got != (i > 0) {
				t.Errorf("%s, connection %d: resumed is %v, want true for all but the first", tls.VersionName(version), i, got)
			}
		}
	}
}

// Exceeding the buffer limit before the HTTP response is written must not drop that response, or
// the client would get a close frame where it expects HTTP.
func TestSlowReaderBeforeTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.MaxBuffered = 1000 })
		if s.gate.enter(0) != entered {
			t.Fatal("gate.enter refused the connection")
		}
		c := newConn(s, "c")
		s.conns.add(c)
		c.accept(gateway.ConnectResult{}, switchingProtocols("dGhlIHNhbXBsZSBub25jZQ=="))
		var err error
		for range 20 {
			_, err = c.post(gateway.Message{Data: []byte(repeat(100))})
		}
		if err != gateway.ErrGone {
			t.Errorf("post = %v, want ErrGone", err)
		}
		client, transport := net.Pipe()
		c.start(transport, nil)
		p := &rawPeer{Conn: client, t: t}
		p.readUpgrade()
		if err := p.leave(gateway.CloseSlowReader); err != nil {
			t.Error(err)
		}
		if err := s.Shutdown(t.Context(), 0); err != nil {
			t.Error(err)
		}
	})
}
