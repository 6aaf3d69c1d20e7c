package scenarios

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/gateway"
	"blindpost/shared/standalone"
)

// A connection may send 60 messages a minute, counted from its first message.
func TestSection10_MessagesPerMinute(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		w.Sleep(time.Hour + 333*time.Millisecond)
		send := func(n int) {
			t.Helper()
			ms := w.messages(n, 10)
			for i, m := range ms {
				m.Live = i%3 == 0
				ms[i] = m
				agent.post(h.phones[0], m)
			}
			phone.WantMessages(h.agent, ms...)
		}
		refuse := func() {
			t.Helper()
			for _, live := range []bool{false, true} {
				m := w.message(10)
				m.Live = live
				agent.post(h.phones[0], m)
				agent.WantError("rate_limited")
			}
			agent.send(rawpeer.PresenceRequest())
			agent.WantError("rate_limited")
			phone.wantNothing()
		}
		send(40)
		w.Sleep(30 * time.Second)
		send(19)
		agent.AskPresence() // counts
		refuse()
		w.Sleep(29999 * time.Millisecond)
		refuse()
		w.Sleep(time.Millisecond)
		send(60)
		refuse()

		// Each connection has its own budget, and a new connection starts with a full one.
		phone.AskPresence()
		agent = h.agent.connect()
		send(60)
		refuse()

		// What was refused is not counted against the next minute.
		w.Sleep(time.Minute)
		send(60)
		agent.wantNothing()
	})
}

// Control frames have a separate budget.
func TestSection10_ControlFramesPerMinute(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		w.Sleep(time.Minute)
		for range 60 {
			h.openWindow(agent, 300, 300)
		}
		start := rawpeer.PairingStart(make([]byte, 32), 0)
		for range 10 {
			agent.send(start)
			agent.WantError("rate_limited")
		}
		agent.AskPresence()
		w.Sleep(time.Minute)
		h.openWindow(agent, 300, 300)
	})
}

// The rate limit never refuses an Authorize, because an agent would only log the error and believe
// that its list is in force. Instead, the relay delays the connection's following frames.
func TestSection10_AuthorizeIsDelayed(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		w.Sleep(time.Minute)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		start := rawpeer.PairingStart(make([]byte, 32), 0)
		for i := range 70 {
			agent.send(start)
			if i < 60 {
				agent.want("PairingReady")
			} else {
				agent.WantError("rate_limited")
			}
		}
		// Frames that withdraw a permission are always handled.
		agent.send(rawpeer.PairingStop())
		agent.WantPairingStopOk()
		w.Sleep(time.Second)
		began := time.Now()
		revoked := h.phones[0]
		h.phones = nil
		h.authorize(agent)
		phone.wantEnd(gateway.ClosePolicy)
		agent.WantOffline(revoked)
		const more = 30
		for range more {
			agent.send(rawpeer.Authorize())
		}
		for answered := range more {
			a := agent.next()
			for waited := 0; a == nil && waited < 20; waited++ {
				w.Sleep(100 * time.Millisecond)
				a = agent.next()
			}
			if a == nil || a.frame.GetAuthorizeOk() == nil {
				t.Fatalf("%d of %d are answered, then %+v; want AuthorizeOk for each", answered, more, a)
			}
		}
		if took := time.Since(began); took < more*time.Second || took > (more+10)*time.Second {
			t.Errorf("%d Authorize frames took %v, want one a second", more, took)
		}
	})
}

// Each client address, as opposed to the proxy's, may open 30 connections a minute. All spellings
// of an IPv4 address count as one, and so does the /64 of an IPv6 address.
func TestSection10_ConnectionsPerAddress(t *testing.T) {
	for _, c := range []struct {
		name  string
		same  []string // used in turn
		other string
	}{
		{"v4", []string{"192.0.2.7"}, "192.0.2.8"},
		{"v4 in all its forms", []string{"192.0.2.7", "::ffff:192.0.2.7", "192.0.2.7:4711", "[::ffff:192.0.2.7]:4711"}, "::ffff:192.0.2.8"},
		{"v6", []string{"2001:db8:1:2::1", "2001:db8:1:2:ffff:ffff:ffff:ffff", "[2001:db8:1:2::3]:4711"}, "2001:db8:1:3::1"},
		{"behind two proxies", []string{"192.0.2.7, 127.0.0.2", "192.0.2.7,127.0.0.3"}, "192.0.2.8, 127.0.0.2"},
		{"who claims to be others", []string{"198.51.100.1, 192.0.2.7", "198.51.100.2, 192.0.2.7", "192.0.2.7"}, "198.51.100.1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h := w.namespace()
				for i := range 30 {
					if i == 20 {
						w.Sleep(50 * time.Second)
					}
					h.agent.dial(dialOptions{from: c.same[i%len(c.same)]}).close()
				}
				for i := range 2 * len(c.same) {
					res := w.refused(http.StatusTooManyRequests, dialOptions{from: c.same[i%len(c.same)]})
					checkRefusal(t, res)
				}
				h.agent.dial(dialOptions{from: c.other})
				w.Sleep(9999 * time.Millisecond)
				w.refused(http.StatusTooManyRequests, dialOptions{from: c.same[0]})
				w.Sleep(time.Millisecond)
				for i := range 30 { // the whole budget, though some have been refused
					h.agent.dial(dialOptions{from: c.same[i%len(c.same)]}).close()
				}
				w.refused(http.StatusTooManyRequests, dialOptions{from: c.same[0]})
			})
		})
	}
}

func checkRefusal(t *testing.T, res *http.Response) {
	t.Helper()
	var body struct{ Error, Message string }
	if b, err := io.ReadAll(res.Body); err != nil {
		t.Error(err)
	} else if err := json.Unmarshal(b, &body); err != nil || body.Error != "rate_limited" || body.Message == "" {
		t.Errorf("the refusal says %s, want JSON with the error rate_limited and a message", b)
	}
	if res.Header.Get("Retry-After") == "" {
		t.Error("the refusal has no Retry-After header")
	}
}

// X-Forwarded-For is ignored unless it comes from a trusted proxy.
func TestSection10_ConnectionsPerAddressOverTLS(t *testing.T) {
	cert := rig.NewCertificate(t)
	server := &tls.Config{Certificates: []tls.Certificate{cert.Pair}}
	client := &tls.Config{RootCAs: cert.Roots, ServerName: "relay"}
	inBubble(t, func(t *testing.T, w *world) {
		dial := func(from, claim string, want int) {
			t.Helper()
			raw, ok := w.Pipes.Dial(from)
			if !ok {
				t.Fatal("failed to dial: the relay is not listening")
			}
			nc := tls.Client(raw, client)
			defer raw.Close()
			_, err := fmt.Fprintf(nc, "GET /v1/ws HTTP/1.1\r\nHost: relay\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
				"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nX-Forwarded-For: %s\r\n\r\n", claim)
			if err != nil {
				t.Fatal(err)
			}
			line := make([]byte, len("HTTP/1.1 101"))
			if _, err := io.ReadFull(nc, line); err != nil || string(line[9:]) != fmt.Sprint(want) {
				t.Fatalf("upgrade was answered with %q, %v, want %d", line, err, want)
			}
		}
		for i := range 30 {
			dial("203.0.113.5", fmt.Sprint("192.0.2.", i), http.StatusSwitchingProtocols)
		}
		dial("203.0.113.5", "192.0.2.77", http.StatusTooManyRequests)
		dial("203.0.113.6", "203.0.113.5", http.StatusSwitchingProtocols)
		dial("2001:db8::1", "203.0.113.5", http.StatusSwitchingProtocols)
		w.Sleep(time.Minute)
		dial("203.0.113.5", "192.0.2.77", http.StatusSwitchingProtocols)

		// The relay reports the ignored headers once in each minute, and warns of nothing else.
		w.Loud = true
		log := string(w.Log.Bytes())
		warnings := strings.Count(log, `"level":"WARN"`)
		reports := strings.Count(log, `connect from it","peer":"203.0.113.5"`)
		if warnings != 2 || reports != 2 {
			t.Errorf("the log has %d warnings, of which %d name the untrusted peer, want 2 and 2:\n%s", warnings, reports, log)
		}
	}, func(c *standalone.Config) { c.Transport.TLS = server })
}
