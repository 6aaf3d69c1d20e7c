package agentknock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// stranger is a client that begins a pairing at an address of the device.
type stranger struct {
	id, token, address string
	conn               gateway.Conn
}

func (c *cast) newStranger(n int) *stranger {
	return &stranger{id: stageID(n, c.now), token: peer.NewToken(), address: stageAddress}
}

func (s *stranger) path() string { return "/v1/address/" + s.address + "/request/" + s.id }

func (s *stranger) frame(typ, kind string, size int) string {
	f := peer.Frame{Type: typ, ClientID: s.id, RequestID: s.id, Kind: kind}
	if typ == peer.Message {
		f.Payload = []byte(`"` + strings.Repeat("z", size) + `"`)
	}
	return string(f.Encode())
}

// begins has a stranger begin its pairing from a network address, and returns the answer.
func (c *cast) begins(s *stranger, from string, size int) string {
	s.conn = c.dialFrom(from, s.path(), s.token)
	c.frame(s.conn, s.frame(peer.Message, peer.Request, size))
	return c.last(s.conn)
}

// pairs has a new stranger begin a pairing, which has to be taken.
func (c *cast) pairs(n int, from string) *stranger {
	c.t.Helper()
	s := c.newStranger(n)
	if got := c.begins(s, from, 1); !strings.Contains(got, `"ack"`) {
		c.t.Fatalf("stranger %d from %s is told %s", n, from, got)
	}
	return s
}

// mustAsk has the device call an endpoint.
func (c *cast) mustAsk(verb, body string) {
	c.t.Helper()
	if status, got, _ := c.ask("POST", stageDevice+"/"+verb, c.device.token, jsonType, body); status != 200 {
		c.t.Fatalf("%s: %d %v", verb, status, got)
	}
}

// isOpen reports whether the exchange of a stranger is open.
func (c *cast) isOpen(s *stranger) bool {
	return strings.Contains(c.stateOf(s), `"exchange":"open"`)
}

// stateOf is the answer to a resume on a new connection.
func (c *cast) stateOf(s *stranger) string {
	conn := c.dial(s.path(), s.token)
	c.frame(conn, s.frame(peer.Resume, "", 0))
	return c.last(conn)
}

// openOf counts those that are open.
func (c *cast) openOf(all []*stranger) (n int) {
	for _, s := range all {
		if c.isOpen(s) {
			n++
		}
	}
	return n
}

// One network address holds a few places. The newest pairing from there takes the place of
// an older one, first of one that the device has not seen.
func TestPairingsOfOneNetwork(t *testing.T) {
	for _, from := range []string{"203.0.113.7", "2001:db8:7:%x::1"} {
		c := newCast(t, true, &stageDeal{})
		device := c.dial(c.device.path, c.device.token)
		c.settle()
		var all []*stranger
		for n := range pairingsPerNetwork + 3 {
			at := from
			if strings.Contains(from, "%") { // forty /64s of one site are one stranger
				at = fmt.Sprintf(from, n)
			}
			all = append(all, c.pairs(n+1, at))
			if n == 0 {
				c.frame(device, all[0].frame(peer.Ack, peer.Request, 0))
			}
		}
		if n := c.openOf(all); n != pairingsPerNetwork {
			t.Errorf("%s holds %d pairings open, want %d", from, n, pairingsPerNetwork)
		}
		for n, want := range map[int]bool{0: true, 1: false, 3: false, 4: true, len(all) - 1: true} {
			if c.isOpen(all[n]) != want {
				t.Errorf("%s: pairing %d is open: %t", from, n, !want)
			}
		}
		if got := c.last(all[1].conn); !strings.Contains(got, `"inactive"`) {
			t.Errorf("the client that lost its place is told %s", got)
		}
	}
}

// However many places strangers hold, one more network address finds one.
func TestNewestNetworkFindsAPlace(t *testing.T) {
	for _, k := range []struct {
		name   string
		size   int
		limits func(*Limits)
		acked  bool
	}{
		{name: "open exchanges", size: 1, limits: func(l *Limits) { l.DeviceOpenExchanges = 40 }},
		{name: "acked by the device", size: 1, limits: func(l *Limits) { l.DeviceOpenExchanges = 40 }, acked: true},
		{name: "stored bytes", size: 100 << 10, limits: func(l *Limits) { l.DeviceStoredBytes = 2 << 20 }},
	} {
		t.Run(k.name, func(t *testing.T) {
			c := newCast(t, true, &stageDeal{})
			lim := DefaultLimits()
			lim.DeviceExchangesPerMinute = 0
			k.limits(&lim)
			c.knock.SetLimits(lim)
			device := c.dial(c.device.path, c.device.token)
			c.settle()
			quiet := c.pairs(1, "198.51.100.77") // alone behind its address
			for n := range 30 {
				s := c.newStranger(n + 2)
				c.begins(s, fmt.Sprintf("203.0.113.%d", n%5), k.size)
				if k.acked {
					c.frame(device, s.frame(peer.Ack, peer.Request, 0))
				}
			}
			owner := c.newStranger(100)
			if got := c.begins(owner, "192.0.2.1", k.size); !strings.Contains(got, `"ack"`) {
				t.Errorf("a pairing from a new network address is told %s", got)
			}
			if !c.isOpen(owner) || !c.isOpen(quiet) {
				t.Error("the newest, or one that is alone behind its address, has no place")
			}
		})
	}
}

// Turning pairing off, or a new address, ends what came through the old one and the device
// has not acknowledged, and nothing else.
func TestPairingOffEndsWhatWaits(t *testing.T) {
	const moved = "fedcba9876543210fedcba9876543210"
	for name, end := range map[string]func(c *cast) refusal{
		"pairing off": func(c *cast) refusal { c.mustAsk("pairing", `{"enabled":false}`); return refusePairing },
		"new address": func(c *cast) refusal { c.mustAsk("address", `{"address_id":"`+moved+`"}`); return refuseAddress },
	} {
		for _, functions := range []bool{false, true} {
			t.Run(fmt.Sprint(name, functions), func(t *testing.T) {
				x := &stageDeal{}
				c := newCast(t, functions, x)
				device := c.dial(c.device.path, c.device.token)
				c.settle()
				taken, waits, late := c.pairs(10, "203.0.113.1"), c.pairs(11, "203.0.113.2"), c.newStranger(12)
				late.conn = c.dialFrom("203.0.113.3", late.path(), late.token) // admitted, and says nothing yet
				c.frame(device, taken.frame(peer.Ack, peer.Request, 0))
				client := c.dial(c.client.path, c.client.token)
				c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))

				refuses := end(c)
				if !c.isOpen(taken) {
					t.Error("a pairing that the device has acknowledged has ended")
				}
				if got := c.last(waits.conn); !strings.Contains(got, `"inactive"`) {
					t.Errorf("who waits is told %s", got)
				}
				if got := c.stateOf(waits); !strings.Contains(got, `"exchange":"expired","request":"discarded"`) {
					t.Errorf("its state is %s", got)
				}
				c.frame(late.conn, late.frame(peer.Message, peer.Request, 1))
				if got := c.last(late.conn); !strings.Contains(got, codeClientInactive) || c.conns[late.conn].code != gateway.ClosePolicy {
					t.Errorf("who comes late is told %s", got)
				}
				if status := c.knockFrom("203.0.113.3", late.path(), late.token); status != refuses.status {
					t.Errorf("and then is refused with %d, want %d", status, refuses.status)
				}
				if _, open, u := c.recounted(); open != 2 || u.Open != 2 {
					t.Errorf("%d exchanges are open, counted %d, want those of the client and of the first pairing", open, u.Open)
				}
				// With pairing on, at the address of now, all starts over.
				c.mustAsk("pairing", `{"enabled":true}`)
				again := c.newStranger(13)
				if name == "new address" {
					again.address = moved
				}
				if got := c.begins(again, "203.0.113.2", 1); !strings.Contains(got, `"ack"`) {
					t.Errorf("a new pairing is told %s", got)
				}
			})
		}
	}
}

// Where handlers run side by side, a request that comes while pairing is turned off is either
// ended or not taken.
func TestPairingOffWhileARequestComes(t *testing.T) {
	for at := 1; at < 40; at++ {
		c := newCast(t, true, &stageDeal{})
		s := c.newStranger(10)
		s.conn = c.dial(s.path(), s.token)
		_, other := c.process()
		n, busy := 0, false
		c.beforeGet = func(table.Key) {
			if n++; n != at || busy {
				return
			}
			busy = true
			m, err := c.relay.GetMember(t.Context(), groupOf(stageDevice), deviceMember)
			if err == nil {
				err = other.registry.setPairing(t.Context(), m, false)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		c.frame(s.conn, s.frame(peer.Message, peer.Request, 1))
		c.beforeGet = nil
		if n < at {
			return
		}
		if _, open, _ := c.stored(); open != 0 {
			t.Errorf("pairing is off since the read %d, and %d are open", at, open)
		}
	}
	t.Error("the request has too many reads")
}

// A resume of a pairing keeps nothing open; one of an enrolled client does.
func TestResumeOfAPairingIsNoActivity(t *testing.T) {
	for _, pairing := range []bool{true, false} {
		x := &stageDeal{pairing: pairing}
		c := newCast(t, true, x)
		conn := c.dial(c.client.path, c.client.token)
		c.frame(conn, string(x.frame(peer.Message, peer.Request).Encode()))
		for range 3 {
			c.now = c.now.Add(DefaultLimits().ExchangeTTL/2 - time.Minute)
			conn = c.dial(c.client.path, c.client.token)
			c.frame(conn, string(x.frame(peer.Resume, "").Encode()))
		}
		want := `"exchange":"open"`
		if pairing {
			want = `"exchange":"expired"`
		}
		if got := c.last(conn); !strings.Contains(got, want) {
			t.Errorf("pairing=%t: after a day and a half the client is told %s", pairing, got)
		}
	}
}

// Strangers use up the pairings of a minute. The owner still pairs from elsewhere, and a new
// address of the device leaves them behind.
func TestRateOfPairingsKeepsNobodyElseOut(t *testing.T) {
	c := newCast(t, true, &stageDeal{})
	quarter := int(pairingShare(DefaultLimits().DeviceExchangesPerMinute, minPairings))
	refused := func(n int, from string) {
		t.Helper()
		if got := c.begins(c.newStranger(n), from, 1); !strings.Contains(got, codeRateLimited) {
			t.Fatalf("stranger %d from %s is told %s", n, from, got)
		}
	}
	for n := range quarter {
		c.pairs(1000+n, fmt.Sprint("203.0.113.", n%3))
	}
	refused(3000, "203.0.113.1")
	for n := range quarter {
		c.pairs(2000+n, fmt.Sprint("198.51.100.", n))
		if n == 0 {
			refused(3001, "198.51.100.0")
		}
	}
	refused(3002, "192.0.2.1") // the other half is for enrolled clients

	owner := c.newStranger(3003)
	owner.address = strings.Repeat("c", len(stageAddress))
	c.mustAsk("address", `{"address_id":"`+owner.address+`"}`)
	if got := c.begins(owner, "192.0.2.1", 1); !strings.Contains(got, `"ack"`) {
		t.Errorf("at the new address the owner is told %s", got)
	}
}
