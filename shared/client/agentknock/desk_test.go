package agentknock

import (
	"encoding/json"
	"errors"
	"testing"
	"time"
)

// open starts a Desk (a running device) against a mock relay. Each step scripts one connection, which is dropped
// when the step returns.
func open(t *testing.T, take func(Incoming), acts ...step) *Desk {
	d := &Device{Relay: run(t, acts...), ID: aRequest, Token: NewToken()}
	k := d.Start(t.Context(), DeskOptions{OnMessage: take, Pause: time.Millisecond})
	t.Cleanup(k.Stop)
	return k
}

func caughtUp() Frame { return Frame{Type: CaughtUp} }

// A repeated message is handled once, and acknowledged every time.
func TestDeskTakesOnce(t *testing.T) {
	var got []string
	pairing := messageOf(Request)
	pairing.AddressID = "0123456789abcdef0123456789abcdef"
	k := open(t, func(in Incoming) { got = append(got, in.Kind+" "+in.AddressID+" "+string(in.Payload)) },
		step{run: func(r *relayConn) {
			r.send(Frame{Type: PushRegistration, State: "registered"}, pairing)
			r.expect(frameOf(Ack, Request))
		}},
		step{run: func(r *relayConn) {
			r.send(pairing, messageOf(Completion), caughtUp())
			r.expect(frameOf(Ack, Request))
			r.expect(frameOf(Ack, Completion))
			r.drain()
		}},
	)
	if err := errors.Join(k.Opened(soon(t), 2), k.CaughtUp(soon(t))); err != nil {
		t.Fatal(err)
	}
	if len(got) != 2 || got[0] != `request 0123456789abcdef0123456789abcdef "request"` || got[1] != `completion  "completion"` {
		t.Errorf("OnMessage got %q, want one request and one completion", got)
	}
	if k.Push() != "registered" {
		t.Errorf("the registration is %q, want registered", k.Push())
	}
}

// A response is resent until the relay has it. The desk then asks whether the client has received it.
func TestDeskResponds(t *testing.T) {
	k := open(t, nil,
		step{run: func(r *relayConn) { r.send(caughtUp()); r.expect(messageOf(Response)) }},
		step{run: func(r *relayConn) { r.expect(messageOf(Response)); r.send(frameOf(Ack, Response)) }},
		step{run: func(r *relayConn) {
			r.expect(frameOf(Resume, ""))
			r.send(stateOf("open", "delivered", "accepted", "absent"), frameOf(Receipt, Response))
			r.drain()
		}},
	)
	if err := k.CaughtUp(soon(t)); err != nil {
		t.Fatal(err)
	}
	a := k.Respond(aClient, aRequest, json.RawMessage(`"response"`))
	if err := errors.Join(a.Accepted(soon(t)), a.Received(soon(t))); err != nil {
		t.Error(err)
	}
}

func TestDeskIsToldThatItIsTooLate(t *testing.T) {
	for _, f := range []Frame{
		frameOf(Inactive, Response), frameOf(Inactive, ""), stateOf("closing", "delivered", "discarded", "accepted"), stateOf("expired", "delivered", "absent", "absent"),
	} {
		k := open(t, nil, step{run: func(r *relayConn) { r.send(caughtUp()); r.expect(messageOf(Response)); r.send(f); r.drain() }})
		if err := k.CaughtUp(soon(t)); err != nil {
			t.Fatal(err)
		}
		if err := k.Respond(aClient, aRequest, json.RawMessage(`"response"`)).Accepted(soon(t)); !errors.Is(err, ErrInactive) {
			t.Errorf("after the frame %s, Accepted = %v, want ErrInactive", f, err)
		}
	}
}

// SetClientState is resent after a reconnect. The relay confirms a state that is set again, so a refusal is then still
// a refusal.
func TestDeskSetsClientStates(t *testing.T) {
	ask := Frame{Type: SetClientState, ClientID: aClient, State: "active"}
	no := Frame{Type: Error, Code: "INVALID_CLIENT_STATE", Text: "no"}
	told := Frame{Type: ClientState, ClientID: aClient, State: "active"}
	pending := Frame{Type: ClientState, ClientID: aClient, State: "pending"}
	for name, c := range map[string]struct {
		acts []step
		ok   bool
	}{
		"set":           {[]step{{run: func(r *relayConn) { r.send(caughtUp()); r.expect(ask); r.send(pending, told); r.drain() }}}, true},
		"refused":       {[]step{{run: func(r *relayConn) { r.send(caughtUp()); r.expect(ask); r.send(no); r.drain() }}}, false},
		"set again":     {[]step{{run: func(r *relayConn) { r.send(caughtUp()); r.expect(ask) }}, {run: func(r *relayConn) { r.expect(ask); r.send(told); r.drain() }}}, true},
		"refused again": {[]step{{run: func(r *relayConn) { r.send(caughtUp()); r.expect(ask) }}, {run: func(r *relayConn) { r.expect(ask); r.send(no); r.drain() }}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			k := open(t, nil, c.acts...)
			if err := k.CaughtUp(soon(t)); err != nil {
				t.Fatal(err)
			}
			if err := k.SetClientState(soon(t), aClient, "active"); (err == nil) != c.ok {
				t.Errorf("SetClientState = %v, want success %v", err, c.ok)
			}
		})
	}
}
