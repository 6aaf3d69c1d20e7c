package server

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// After a protocol violation the server half-closes at once, whether or not the peer answers the
// close frame. Otherwise the server would wait for that answer and a strict client for the server's
// EOF, both holding the socket.
func TestViolationEndsAtOnce(t *testing.T) {
	serverTLS, clientTLS := testCert()
	for name, cfg := range map[string]*tls.Config{"plain": nil, "TLS": serverTLS} {
		t.Run(name, func(t *testing.T) {
			rec := gatewaytest.NewRecorder()
			addr := serve(t, newServer(t, rec, func(o *Options) { o.TLS = cfg }))
			var p *rawPeer
			if cfg == nil {
				p = dialRaw(t, addr)
			} else {
				p = upgraded(t, dialTLS(t, addr, clientTLS))
			}
			id := rec.WaitConnects(t, 1)[0]
			start := time.Now()
			p.send(masked(0x83, nil), text("after"))
			p.wantClose(gateway.CloseProtocol)
			p.wantEOF()
			if d := time.Since(start); d > brokenWait/2 {
				t.Errorf("EOF arrived after %v, want at most %v", d, brokenWait/2)
			}
			_ = p.Close()
			rec.WaitDisconnect(t, id)
			if d := time.Since(start); d > brokenWait/2 {
				t.Errorf("Disconnect came after %v, want at most %v", d, brokenWait/2)
			}
		})
	}
}

// A peer that violates the protocol and then neither reads nor goes holds its socket for two
// seconds, not for ten.
func TestViolationOfAPeerThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		_, dial := bubble(t, rec)
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		start := time.Now()
		p.send(masked(0x83, nil))
		time.Sleep(3 * time.Second)
		if e := rec.WaitDisconnect(t, id); e.At.Sub(start) > 2*brokenWait || e.Code != gateway.CloseProtocol {
			t.Errorf("Disconnect came after %v with %d, want at most %v and 1002", e.At.Sub(start), e.Code, 2*brokenWait)
		}
	})
}

// Invalid UTF-8 is rejected in the first fragment that reveals it.
func TestUTF8FailsEarly(t *testing.T) {
	for _, first := range []string{"a\xff", "\xed\xa0", "\xf4\x90", "\xc0\x80", "κόσμε\xed\xa0\x80edited", "\x80", "\xe0\x80"} {
		_, _, dial := startEcho(t)
		p := dial()
		p.send(masked(0x01, []byte(first)))
		p.wantClose(1007)
	}
	for _, c := range []struct{ first, second string }{{"\xe2", "\xff"}, {"\xf0\x9f", "a"}} {
		_, _, dial := startEcho(t)
		p := dial()
		p.send(masked(0x01, []byte(c.first)), clientPing("still here"))
		p.want(ws.OpPong, "still here")
		p.send(masked(0x00, []byte(c.second)))
		p.wantClose(1007)
	}
}

// rest reads an answer and what follows on the connection.
func rest(t *testing.T, addr net.Addr, request string) (*http.Response, string) {
	t.Helper()
	nc, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if err := nc.SetDeadline(time.Now().Add(3 * time.Second)); err != nil { // less than an idle connection lasts
		t.Fatal(err)
	}
	if _, err := io.WriteString(nc, request); err != nil {
		t.Fatal(err)
	}
	br := bufio.NewReader(nc)
	res, err := http.ReadResponse(br, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, res.Body)
	more, err := io.ReadAll(br)
	if err != nil {
		t.Errorf("the connection stays open after %s: %v", res.Status, err)
	}
	return res, string(more)
}

func TestRefusalsEndTheConnection(t *testing.T) {
	addr := serve(t, newServer(t, gatewaytest.NewRecorder(), func(o *Options) {
		o.IsWebSocketPath = func(p string) bool { return p == "/ws" }
	}))
	const next = "GET /healthz HTTP/1.1\r\nHost: relay\r\n\r\n"
	for name, c := range map[string]struct {
		request string
		status  int
	}{
		"no upgrade":     {"GET /ws HTTP/1.1\r\nHost: relay\r\nX-Forwarded-Proto: https\r\n\r\n", 426},
		"no version":     {upgradeWith("Sec-WebSocket-Version:"), 426},
		"no key":         {upgradeWith("Sec-WebSocket-Key:"), 400},
		"no TLS":         {upgradeWith("X-Forwarded-Proto:"), 403},
		"both lengths":   {"POST / HTTP/1.1\r\nHost: relay\r\nX-Forwarded-Proto: https\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 404},
		"POST of health": {"POST /healthz HTTP/1.1\r\nHost: relay\r\nContent-Length: 1000\r\n\r\n", 200},
	} {
		res, more := rest(t, addr, c.request+next)
		if res.StatusCode != c.status || more != "" {
			t.Errorf("%s: got %s and then %q, want %d and nothing more", name, res.Status, more, c.status)
		}
		if c.status == 426 && res.Header.Get("Upgrade") != "websocket" {
			t.Errorf("%s: header = %v, want Upgrade: websocket", name, res.Header)
		}
	}
}

func TestHealthTakesAnyMethod(t *testing.T) {
	addr := serve(t, newServer(t, gatewaytest.NewRecorder()))
	for _, path := range []string{"/healthz", "/readyz"} {
		for _, method := range []string{"GET", "HEAD", "POST", "OPTIONS"} {
			req, err := http.NewRequest(method, "http://"+addr.String()+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			res, err := http.DefaultTransport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			if res.StatusCode != http.StatusOK {
				t.Errorf("%s %s: %s, want 200", method, path, res.Status)
			}
		}
	}
	http.DefaultTransport.(*http.Transport).CloseIdleConnections()
}

func TestHeadersOfAnswers(t *testing.T) {
	serverTLS, clientTLS := testCert()
	for _, cfg := range []*tls.Config{nil, serverTLS} {
		addr := serve(t, newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.TLS = cfg }))
		tr := &http.Transport{TLSClientConfig: clientTLS.Clone()}
		defer tr.CloseIdleConnections()
		scheme := map[bool]string{true: "http://", false: "https://"}[cfg == nil]
		for _, path := range []string{"/healthz", "/elsewhere"} {
			res, err := (&http.Client{Transport: tr}).Get(scheme + addr.String() + path)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			if res.Header.Get("X-Content-Type-Options") != "nosniff" {
				t.Errorf("%s%s: header = %v, want nosniff", scheme, path, res.Header)
			}
			if hsts := res.Header.Get("Strict-Transport-Security"); (hsts != "") != (cfg != nil) {
				t.Errorf("%s%s: Strict-Transport-Security = %q, want it set only with TLS", scheme, path, hsts)
			}
		}
	}
}

func TestOrigin(t *testing.T) {
	obs := &counting{}
	addr := serve(t, newServer(t, gatewaytest.NewRecorder(), func(o *Options) {
		o.Origins = []string{"https://app.example.org", "http://localhost:5173"}
		o.Observer = obs
	}))
	anyone := serve(t, newServer(t, gatewaytest.NewRecorder()))
	for origin, status := range map[string]int{
		"": 101, "Origin: https://app.example.org": 101, "Origin: HTTPS://App.Example.org": 101, "Origin: http://localhost:5173": 101,
		"Origin: https://evil.example.org": 403, "Origin: https://app.example.org.evil.org": 403, "Origin: null": 403,
		"Origin: http://app.example.org": 403, "Origin: https://app.example.org\r\nOrigin: https://evil.example.org": 403,
	} {
		request := strings.TrimSuffix(upgradeRequest, "\r\n") + strings.TrimPrefix(origin+"\r\n\r\n", "\r\n")
		if res, _ := ask(t, addr, request); res.StatusCode != status {
			t.Errorf("%q: %d, want %d", origin, res.StatusCode, status)
		}
		if res, _ := ask(t, anyone, request); res.StatusCode != 101 {
			t.Errorf("%q without a list of origins: %d, want 101", origin, res.StatusCode)
		}
	}
	if n := obs.limits()[LimitOrigin]; n != 5 {
		t.Errorf("%d refusals are counted, want 5", n)
	}
}

// Control frames and empty fragments have their own rate limit, because no handler sees them.
func TestIdleFramesHaveABudget(t *testing.T) {
	for name, one := range map[string][]byte{
		"pings": clientPing("x"), "pongs": clientPong([]byte("x")), "empty fragments": masked(0x00, nil),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rec := gatewaytest.NewRecorder()
				obs := &counting{}
				_, dial := bubble(t, rec, func(o *Options) { o.Observer = obs })
				p := dial()
				id := rec.WaitConnects(t, 1)[0]
				go func() { _, _ = io.Copy(io.Discard, p.br) }()
				if one[0] == 0x00 {
					p.send(masked(0x02, []byte("begun")))
				}
				for range 3 {
					for range 120 {
						p.send(one)
					}
					time.Sleep(time.Minute)
				}
				if obs.limits()[LimitPings] != 0 {
					t.Fatal("LimitPings was reported within the limit")
				}
				for range 121 {
					p.send(one)
				}
				time.Sleep(10 * time.Second)
				if e := rec.WaitDisconnect(t, id); e.Code != gateway.ClosePolicy {
					t.Errorf("Disconnect has code %d, want 1008", e.Code)
				}
				if n := obs.limits()[LimitPings]; n != 1 {
					t.Errorf("LimitPings was reported %d times, want 1", n)
				}
			})
		})
	}
}
