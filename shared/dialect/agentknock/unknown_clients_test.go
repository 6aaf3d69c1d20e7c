package agentknock

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// These tests check that an untrusted client cannot exhaust the limits of a device (a phone). An enrolled
// client is one that the device has accepted. An unknown client has only the device's pairing address, with
// which anybody can begin a pairing. An exchange is one request with its response and completion.
//
// newScenario simulates a relay with one device and one client. Its second argument selects Lambda's
// behaviour, and its field knock is the Dialect under test.

// settle handles all pending disconnects and due jobs.
func (s *sim) settle() {
	for s.work() {
		continue
	}
}

// last is the last frame on a connection.
func (s *sim) last(c gateway.Conn) string {
	inbox := s.conns[c].inbox
	if len(inbox) == 0 {
		return ""
	}
	return inbox[len(inbox)-1]
}

// count is how many messages of a kind came on a connection.
func (s *sim) count(c gateway.Conn, kind string) (n int) {
	for _, text := range s.conns[c].inbox {
		if strings.Contains(text, `"type":"message"`) && strings.Contains(text, `"kind":"`+kind+`"`) {
			n++
		}
	}
	return n
}

// Pairings from unknown clients may use only a share of each device limit: a quarter, but at least eight
// exchanges. An enrolled client can therefore still send a request.
func TestUnknownClientsLeaveRoom(t *testing.T) {
	for _, k := range []struct {
		name         string
		payloadSize  int
		limits       func(*Limits)
		wantOpen     int    // pairings that remain open after 20 requests
		allowedError string // the error code of a refusal; "" if every request must be acked
	}{
		{"open exchanges", 1, func(l *Limits) {
			l.DeviceOpenExchanges = 40
			l.DeviceExchangesPerMinute = 0
		}, 10, ""},
		{"few open exchanges", 1, func(l *Limits) {
			l.DeviceOpenExchanges = 12
			l.DeviceExchangesPerMinute = 0
		}, 8, ""},
		{"stored bytes", 100 << 10, func(l *Limits) {
			l.DeviceStoredBytes = 2 << 20
			l.DeviceExchangesPerMinute = 0
		}, 5, ""},
		{"rate", 1, func(l *Limits) { l.DeviceExchangesPerMinute = 40 }, 10, codeRateLimited},
	} {
		t.Run(k.name, func(t *testing.T) {
			x := &testExchange{}
			c := newScenario(t, true, x)
			lim := DefaultLimits()
			k.limits(&lim)
			c.knock.SetLimits(lim)
			for n := range 20 {
				answer := c.requestPairing(c.newPairingClient(n+1), fmt.Sprintf("203.0.113.%d", n%4), k.payloadSize)
				if !strings.Contains(answer, `"ack"`) && (k.allowedError == "" || !strings.Contains(answer, k.allowedError)) {
					t.Errorf("unknown client %d received %s, want an ack or the expected refusal", n, answer)
				}
			}
			if _, open, u := c.usageAfterRecount(); open != k.wantOpen || u.Open != int64(k.wantOpen) {
				t.Errorf("%d pairings are open, counted %d, want %d", open, u.Open, k.wantOpen)
			}
			x.id = simID(100, c.now)
			client := c.dial(c.client.path, c.client.token)
			c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
			if got := c.last(client); !strings.Contains(got, `"ack"`) {
				t.Errorf("a client that is enrolled received %s, want an ack", got)
			}
			// Expired pairings no longer count against the limits.
			c.now = c.now.Add(lim.ExchangeTTL + time.Second)
			c.mustBeginPairing(150, "203.0.113.9")
			if _, open, _ := c.stored(); open != 1 {
				t.Errorf("a day later %d exchanges are open, want 1", open)
			}
		})
	}
}

// Enrolled clients that have used up the limits of the device leave no room for a pairing.
func TestNoRoomForAPairing(t *testing.T) {
	x, y := &testExchange{}, &testExchange{}
	c := newScenario(t, true, x, y)
	lim := DefaultLimits()
	lim.DeviceOpenExchanges = 2
	c.knock.SetLimits(lim)
	client := c.dial(c.client.path, c.client.token)
	for _, x := range c.exchanges {
		c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
	}
	if got := c.requestPairing(c.newPairingClient(50), "203.0.113.9", 1); !strings.Contains(got, codeCapacityExceeded) {
		t.Errorf("a pairing received %s, want a capacity error", got)
	}
	if _, open, _ := c.stored(); open != 2 {
		t.Errorf("%d exchanges are open, want 2", open)
	}
}

// The device can answer a pairing even when unknown clients have used up the share of pairings.
func TestDeviceCanRespondWhenPairingShareIsFull(t *testing.T) {
	c := newScenario(t, true, &testExchange{})
	lim := DefaultLimits()
	lim.DeviceStoredBytes = 1 << 20
	c.knock.SetLimits(lim)
	device := c.dial(c.device.path, c.device.token)
	c.settle()
	var last *pairingClient
	for n := range 6 {
		last = c.newPairingClient(n + 1)
		c.requestPairing(last, "203.0.113.9", 100<<10)
	}
	c.frame(device, last.frame(peer.Message, peer.Response, 200<<10))
	if got := c.last(device); !strings.Contains(got, `"ack"`) {
		t.Errorf("the device received %s, want an ack", got)
	}
}

// A client repeats a message and asks for its state (a resume), alternating between two connections. The relay
// redelivers the unacknowledged message only once, so the device receives it twice in all.
func TestDeviceIsNotFlooded(t *testing.T) {
	for _, onLambda := range []bool{false, true} {
		for _, pairing := range []bool{false, true} {
			x := &testExchange{pairing: pairing}
			c := newScenario(t, onLambda, x)
			device := c.dial(c.device.path, c.device.token)
			c.settle()
			clientConns := [2]gateway.Conn{c.dial(c.client.path, c.client.token), c.dial(c.client.path, c.client.token)}
			flood := func(f ...peer.Frame) {
				for range 10 {
					for _, conn := range clientConns {
						for _, f := range f {
							c.frame(conn, string(f.Encode()))
						}
					}
				}
			}
			flood(x.frame(peer.Message, peer.Request), x.frame(peer.Resume, ""))
			if n := c.count(device, peer.Request); n != 2 {
				t.Errorf("lambda=%t pairing=%t: the device is sent its request %d times, want 2", onLambda, pairing, n)
			}
			c.frame(device, string(x.frame(peer.Ack, peer.Request).Encode()))
			flood(x.frame(peer.Message, peer.Completion))
			if n := c.count(device, peer.Completion); n != 2 {
				t.Errorf("lambda=%t pairing=%t: the device is sent its completion %d times, want 2", onLambda, pairing, n)
			}
		}
	}
}

// A pairing message that exceeds the frame limit once the address is added is refused with an
// error, on any connection. The device is never sent an oversized frame.
func TestTooLargeWithTheAddress(t *testing.T) {
	for _, k := range []string{peer.Request, peer.Completion} {
		for _, enrolled := range []bool{false, true} {
			if enrolled && k == peer.Request {
				continue
			}
			x := &testExchange{pairing: true}
			c := newScenario(t, true, x)
			device := c.dial(c.device.path, c.device.token)
			c.settle()
			client := c.dial(c.client.path, c.client.token)
			if k == peer.Completion {
				c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
				c.frame(device, string(x.frame(peer.Ack, peer.Request).Encode()))
			}
			if enrolled {
				c.frame(device, string(peer.Frame{Type: peer.SetClientState, ClientID: x.client, State: "active"}.Encode()))
				client = c.dial("/v1/device/"+simDevice+"/client/"+x.client, c.client.token)
			}
			f := x.frame(peer.Message, k)
			f.Payload = []byte(`""`)
			f.Payload = []byte(`"` + strings.Repeat("z", MaxFrame-len(f.Encode())) + `"`)
			c.frame(client, string(f.Encode()))
			got := c.last(client)
			for _, part := range []string{`"error":"INVALID_FRAME"`, `"retryable":false`, `"kind":"` + k + `"`, x.id} {
				if !strings.Contains(got, part) {
					t.Errorf("%s enrolled=%t: the client received %.300s, without %s", k, enrolled, got, part)
				}
			}
			if c.conns[client].code != gateway.CloseTooLarge {
				t.Errorf("%s enrolled=%t: closed with %d, want 1009", k, enrolled, c.conns[client].code)
			}
			if n := c.count(device, k); n != 0 {
				t.Errorf("%s enrolled=%t: the device received %d such messages, want 0", k, enrolled, n)
			}
		}
	}
}

// Guesses of addresses and tokens are rate-limited, and other calls do not count as guesses.
func TestGuessesAreLimited(t *testing.T) {
	c := newScenario(t, true, &testExchange{})
	post := func(verb, token, body string) (int, float64) {
		t.Helper()
		status, got, header := c.ask("POST", simDevice+"/"+verb, token, jsonType, body)
		wait, _ := got["retry_after_ms"].(float64)
		if status == http.StatusTooManyRequests && header.Get("Retry-After") == "" {
			t.Error("there is no Retry-After")
		}
		return status, wait
	}
	address := func(n int) string { return fmt.Sprintf(`{"address_id":"%032x"}`, n) }
	for n := range 10 {
		if status, _ := post("address", c.device.token, address(n)); status != 200 {
			t.Fatalf("address %d: %d, want 200", n, status)
		}
	}
	c.now = c.now.Add(20 * time.Second)
	if status, wait := post("address", c.device.token, address(10)); status != 429 || wait != 40000 {
		t.Errorf("one more address: status %d, retry after %v ms, want 429 and 40000", status, wait)
	}
	if status, _ := post("address", c.device.token, address(9)); status != 200 {
		t.Errorf("its own address: %d, want 200", status)
	}
	for n := range 30 {
		if status, _ := post("push", peer.NewToken(), `{"fid":"f"}`); status != 401 {
			t.Fatalf("wrong token %d: %d, want 401", n, status)
		}
	}
	if status, wait := post("push", peer.NewToken(), `{"fid":"f"}`); status != 429 || wait != 60000 {
		t.Errorf("one more wrong token: status %d, retry after %v ms, want 429 and 60000", status, wait)
	}
	if status, _ := post("push", c.device.token, `{"fid":"f"}`); status != 200 {
		t.Errorf("the device itself: %d, want 200", status)
	}
	c.now = c.now.Add(time.Minute)
	if status, _ := post("address", c.device.token, address(11)); status != 200 {
		t.Errorf("a minute later: %d, want 200", status)
	}
}

// An escaped slash does not separate path segments.
func TestEscapedSlash(t *testing.T) {
	c := newScenario(t, false, &testExchange{})
	for _, path := range []string{"%2Fsubscription/status", "%2fsubscription/status", "/subscription%2Fstatus"} {
		r := httptest.NewRequest("POST", "/v1/device/"+simDevice+path, strings.NewReader(`{}`))
		r.Header.Set("Authorization", "Bearer "+c.device.token)
		r.Header.Set("Content-Type", jsonType)
		w := httptest.NewRecorder()
		c.knock.ServeHTTP(w, r)
		if w.Code != http.StatusNotFound {
			t.Errorf("POST %s = %d %s, want 404", path, w.Code, w.Body)
		}
	}
}
