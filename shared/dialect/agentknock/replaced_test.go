package agentknock

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/reach"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// upgrade asks for a connection that is not open yet when Connect has returned.
func (s *sim) upgrade(path, token string) gateway.Conn {
	s.serial++
	id := gateway.Conn("slow" + peer.NewID(s.now)[20:])
	s.conns[id] = &simConn{}
	res, err := s.relay.Connect(s.t.Context(), gateway.ConnectEvent{
		Conn: id, Path: path, At: s.now, RemoteIP: netip.MustParseAddr("198.51.100.1"),
		Header: http.Header{"Authorization": {"Bearer " + token}},
	})
	if err != nil || !res.Accepted() {
		s.t.Fatalf("an upgrade is answered with %d, %v, want it accepted", res.Status, err)
	}
	return id
}

// When two upgrades of a device overlap, the second cannot close the first, which is not open yet.
// The first is closed once it opens.
func TestOverlappingUpgrades(t *testing.T) {
	for _, functions := range []bool{false, true} {
		c := newScenario(t, functions, &testExchange{})
		first := c.upgrade(c.device.path, c.device.token)
		second := c.dial(c.device.path, c.device.token)
		c.conns[first].open = true
		for c.work() {
			continue
		}
		if x := c.conns[first]; !x.closed || x.code != gateway.CloseNormal || len(x.inbox) > 0 {
			t.Errorf("functions %t: the first connection is %+v, want it closed normally, without frames", functions, x)
		}
		if got := c.conns[second].inbox; len(got) != 2 || !strings.Contains(got[1], peer.CaughtUp) {
			t.Errorf("functions %t: the second connection is sent %s, want push_registration and caught_up", functions, got)
		}
	}
}

// A Connect may take as long as its front waits for it, which is for ever in one process
// and 29 s in front of functions. A device that is admitted so late gets push_registration
// all the same, and one that was replaced meanwhile is closed.
func TestUpgradeThatTakesLong(t *testing.T) {
	for _, functions := range []bool{false, true} {
		for _, replaced := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := newScenario(t, functions, &testExchange{})
				slow := c.upgrade(c.device.path, c.device.token)
				if replaced {
					c.dial(c.device.path, c.device.token)
				}
				took := 5 * time.Minute
				if functions {
					took = 29 * time.Second
				}
				for c.settle(); c.now.Before(simStart.Add(took)); c.settle() {
					c.now = c.now.Add(time.Second)
				}
				c.conns[slow].open = true
				for range 60 {
					c.now = c.now.Add(time.Second)
					c.settle()
				}
				for range 2 { // the relay checks twice whether a connection that it ended has opened after all
					c.now = c.now.Add(30 * time.Minute)
					c.settle()
				}
				x := c.conns[slow]
				if (replaced && (!x.closed || len(x.inbox) > 0)) || (!replaced && (x.closed || len(x.inbox) != 2)) {
					t.Errorf("functions %t, replaced %t: the connection is %+v, want it closed without frames if replaced, else open with 2 frames", functions, replaced, x)
				}
				if len(c.jobs) > 0 {
					t.Errorf("functions %t, replaced %t: %d jobs are left", functions, replaced, len(c.jobs))
				}
			})
		}
	}
}

// A replaced connection that was not closed, because the handler that has replaced it died,
// is closed when it sends a frame, and the frame counts.
func TestReplacedConnectionThatSpeaks(t *testing.T) {
	c := newScenario(t, true, &testExchange{})
	old := c.dial(c.device.path, c.device.token)
	client := c.dial(c.client.path, c.client.token)
	for c.work() {
		continue
	}
	x := c.exchanges[0]
	c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
	c.dial(c.device.path, c.device.token)
	// Pretend that the close never reached the connection.
	c.conns[old].closed = false
	c.conns[old].code = 0
	c.ended = nil
	c.frame(old, string(x.frame(peer.Ack, peer.Request).Encode()))
	if got := c.conns[old]; !got.closed || got.code != gateway.CloseNormal {
		t.Errorf("the old connection is %+v, want it closed normally", got)
	}
	if got := c.conns[client].inbox; len(got) != 2 || !strings.Contains(got[1], peer.Receipt) {
		t.Errorf("the client is sent %s, want an ack and a receipt", got)
	}
}

// A device may get a message, and ack it, before the handler that has accepted it has
// acked it. Its client hears the ack first all the same.
func TestAckBeforeReceipt(t *testing.T) {
	for _, what := range []string{"request, connect", "completion, connect", "request, resume", "completion, resume"} {
		k, how, _ := strings.Cut(what, ", ")
		t.Run(what, func(t *testing.T) {
			c := newScenario(t, true, &testExchange{})
			client := c.dial(c.client.path, c.client.token)
			x := c.exchanges[0]
			var device gateway.Conn
			if how == "resume" {
				device = c.dial(c.device.path, c.device.token)
				c.settle()
			}
			if k == peer.Completion {
				c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
				if how == "resume" {
					c.frame(device, string(x.frame(peer.Ack, peer.Request).Encode()))
				}
				c.conns[client].inbox = nil
			}
			// A handler in another process stores the message and then stalls.
			conn, err := c.relay.Conns.Load(t.Context(), client)
			if err != nil {
				t.Fatal(err)
			}
			s, err := sessionOf(conn)
			if err != nil {
				t.Fatal(err)
			}
			m := command{
				Client: x.client, Request: x.id, Kind: kind(k), event: RequestSent,
				payload: []byte(x.payload(k)), conn: client, connAt: conn.At,
			}
			if k == peer.Completion {
				m.event = CompletionSent
			}
			if _, err := c.knock.exchanges.apply(t.Context(), s.keys(), m); err != nil {
				t.Fatal(err)
			}
			if how == "resume" {
				c.frame(device, string(x.frame(peer.Resume, "").Encode()))
			} else {
				device = c.dial(c.device.path, c.device.token)
				c.settle()
			}
			c.frame(device, string(x.frame(peer.Ack, peer.Request).Encode()))
			c.frame(device, string(x.frame(peer.Ack, peer.Completion).Encode()))
			got := c.conns[client].inbox
			at := func(typ string) int {
				return slices.IndexFunc(got, func(text string) bool {
					return strings.Contains(text, `"type":"`+typ+`"`) && strings.Contains(text, `"kind":"`+k+`"`)
				})
			}
			if a, r := at(peer.Ack), at(peer.Receipt); a < 0 || r < a {
				t.Errorf("the client is sent %s, want the ack before the receipt", got)
			}
		})
	}
}

// A client that has asked for the state knows that its request was accepted: it is not
// told once more when the device comes.
func TestNoAckAfterTheState(t *testing.T) {
	x := &testExchange{}
	c := newScenario(t, true, x)
	first := c.dial(c.client.path, c.client.token)
	c.frame(first, string(x.frame(peer.Message, peer.Request).Encode()))
	c.hangUp(first)
	second := c.dial(c.client.path, c.client.token)
	c.frame(second, string(x.frame(peer.Resume, "").Encode()))
	device := c.dial(c.device.path, c.device.token)
	c.settle()
	c.frame(device, string(x.frame(peer.Ack, peer.Request).Encode()))
	got := c.conns[second].inbox
	if len(got) != 2 || !strings.Contains(got[0], peer.State) || !strings.Contains(got[1], peer.Receipt) {
		t.Errorf("the client is sent %s, want the state and a receipt", got)
	}
}

// A frame of a replaced connection is handled late. It does not undo what the device has set on
// its newer connection: the client stays suspended.
func TestLateStateOfAReplacedConnection(t *testing.T) {
	reach.Want(t, "agentknock: a replaced device sets a state")
	c := newScenario(t, true, &testExchange{})
	client := c.exchanges[0].client
	old := c.dial(c.device.path, c.device.token)
	c.settle()
	conn, err := c.relay.Conns.Load(t.Context(), old)
	if err != nil {
		t.Fatal(err)
	}
	s, err := sessionOf(conn)
	if err != nil {
		t.Fatal(err)
	}
	newer := c.dial(c.device.path, c.device.token)
	c.settle()
	c.frame(newer, string(peer.Frame{Type: peer.SetClientState, ClientID: client, State: stateSuspended}.Encode()))
	late := peer.Frame{Type: peer.SetClientState, ClientID: client, State: stateActive}.Encode()
	if _, err := c.knock.Frame(t.Context(), conn, gateway.FrameEvent{Conn: old, Data: late, Text: true}); err != nil {
		t.Fatal(err)
	}
	if got, err := c.knock.store.loadClient(t.Context(), s.keys(), client); err != nil || got.State != stateSuspended {
		t.Errorf("loadClient = %+v, %v, want it suspended", got, err)
	}
}
