package scenarios

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/bubble"
	"blindpost/shared/standalone"
)

// upgrades makes connections from an address that never authenticate, until one gets 429. It
// returns how many were accepted, at most limit.
func upgrades(t *testing.T, w *bubble.World, ip, path string, limit int) int {
	t.Helper()
	n := newTCPLike(t, w, ip)
	client := &http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
	for i := range limit {
		ws, res, err := websocket.Dial(t.Context(), "ws://localhost"+path, &websocket.DialOptions{HTTPClient: client, HTTPHeader: n.options().Header})
		if res != nil && res.StatusCode == http.StatusTooManyRequests && res.Header.Get("Retry-After") == "60" {
			return i
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = ws.CloseNow()
	}
	return limit
}

// use opens the given number of pipes one after another, sends a byte through each, and closes it.
func (e *pipeEnds) use(pipes int) {
	e.t.Helper()
	for range pipes {
		a, b := e.open()
		if err := errors.Join(carry(a, b), a.Close(), b.Close()); err != nil {
			e.t.Fatal(err)
		}
	}
}

// A pipe is a byte stream between two members, made of two connections to /v1/pipe. Authenticated pipes must
// not use up an address's 30 connections a minute, because the iPhone app opens one for each TCP connection of
// a web page.
func TestPipesOfMembersHaveTheirOwnBudget(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		ip := w.NewIP()
		e, _ := pipeEndsIn(t, w, ip)
		e.use(50)
		if n := upgrades(t, w, ip, "/v1/pipe", 40); n != 30 {
			t.Errorf("%d unauthenticated pipe connections were accepted, want 30", n)
		}
		if n := upgrades(t, w, ip, "/v1/ws", 40); n != 27 { // the agent, the pairing and the client have had one each
			t.Errorf("%d connections to /v1/ws were accepted, want 27", n)
		}
		w.Sleep(time.Minute + time.Second)
		if n := upgrades(t, w, ip, "/v1/pipe", 40); n != 30 {
			t.Errorf("in the next minute %d unauthenticated pipe connections were accepted, want 30", n)
		}
	})
}

// Members get 20 times the address's limit, and then use up the ordinary one. They need a limit because
// anybody can create a namespace.
func TestPipeBudgetOfMembersEnds(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		ip := w.NewIP()
		e, _ := pipeEndsIn(t, w, ip)
		e.use(31) // 62 connections: 20 times 3, and 2 of the 3 that need no authentication
		if n := upgrades(t, w, ip, "/v1/pipe", 5); n != 1 {
			t.Errorf("%d more connections were accepted, want 1", n)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.ConnectionsPerIP = 3 })
}

// Unauthenticated pipe connections are limited to 4 for each /64 and 10 for the whole site, separately from
// /v1/ws.
func TestPipeBudgetOfAnIPv6Site(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		e, _ := pipeEndsIn(t, w, "2001:db8:0:ff::1")
		e.use(6)
		for i, want := range []int{4, 4, 2, 0} {
			if n := upgrades(t, w, fmt.Sprintf("2001:db8:0:%d::1", i), "/v1/pipe", 5); n != want {
				t.Errorf("network %d: %d connections were accepted, want %d", i, n, want)
			}
		}
		if n := upgrades(t, w, "2001:db8::1", "/v1/ws", 1); n != 1 {
			t.Error("the upgrade at /v1/ws got 429 after the pipe limit was used up, want it accepted")
		}
	}, func(c *standalone.Config) {
		c.Limits.Relay.ConnectionsPerIP = 4
		c.Limits.Relay.ConnectionsPerSite = 10
	})
}
