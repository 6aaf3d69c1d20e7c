package peer_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/shared/dialect/agentknock/peer"
	"blindpost/shared/proof/rig"
	"blindpost/shared/standalone"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPairingExchange(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	r := rig.InProcess(t, standalone.Config{Limits: standalone.DefaultLimits()})
	relay := &peer.Relay{URL: "wss://" + r.Address, TLS: r.TLS()}
	device := peer.NewDevice(relay, time.Now())
	address := peer.NewAddress()
	check(t, device.Claim(ctx))
	check(t, device.SetAddress(ctx, address))
	check(t, device.SetPairing(ctx, true))
	incoming := make(chan peer.Incoming, 2)
	desk := device.Start(ctx, peer.DeskOptions{OnMessage: func(m peer.Incoming) { incoming <- m }})
	defer desk.Stop()
	check(t, desk.CaughtUp(ctx))

	client := peer.NewClient(relay, address, time.Now())
	session := client.Start(ctx, peer.SessionOptions{Pairing: true})
	defer session.Stop()
	exchange := session.Begin(client.ID, json.RawMessage(`"knock"`))
	select {
	case m := <-incoming:
		if m.Kind != peer.Request || m.ClientID != client.ID || string(m.Payload) != `"knock"` {
			t.Fatalf("the device got %+v, want the client's request", m)
		}
	case <-ctx.Done():
		t.Fatal("the device got no request")
	}
	check(t, desk.Respond(client.ID, client.ID, json.RawMessage(`"come in"`)).Accepted(ctx))
	if got, err := exchange.Response(ctx); err != nil || string(got) != `"come in"` {
		t.Errorf("the client got %s, %v, want the device's response", got, err)
	}
}

// The server sends a ping and then a frame. A pong would precede what the peer sends after it has
// read that frame, so no timeout is needed to see that there was none.
func TestDeafenStopsPongs(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var pongs int
	server := make(chan *websocket.Conn, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, _ := websocket.Accept(w, r, &websocket.AcceptOptions{OnPongReceived: func(context.Context, []byte) { pongs++ }})
		server <- ws
	}))
	defer s.Close()
	conn, err := (&peer.Relay{URL: s.URL}).Dial(ctx, peer.DeviceRole, "/", "", peer.Options{})
	check(t, err)
	defer conn.Drop()
	ws := <-server
	defer ws.CloseNow()
	ping := func() {
		before := conn.Pings()
		go ws.Ping(ctx)
		for conn.Pings() == before {
			check(t, ctx.Err())
			time.Sleep(time.Millisecond)
		}
		check(t, ws.Write(ctx, websocket.MessageText, []byte(`{"type":"caught_up"}`)))
		_, err := conn.Next(ctx)
		check(t, err)
		check(t, conn.SendText(ctx, []byte("{}")))
		_, _, err = ws.Read(ctx)
		check(t, err)
	}
	ping()
	if pongs != 1 {
		t.Fatalf("%d pongs for the first ping, want 1", pongs)
	}
	conn.Deafen()
	ping()
	if pongs != 1 {
		t.Error("a ping was answered after Deafen")
	}
}
