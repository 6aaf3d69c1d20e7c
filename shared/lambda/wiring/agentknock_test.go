//go:build aws

package wiring_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/gateway/apigw"
)

// Our Agentknock client and device finish every exchange although API Gateway reorders their frames
// and refuses one in twenty. A frame that API Gateway cannot carry ends its sender's session.
func TestAgentknockThroughUnorderedDispatch(t *testing.T) {
	const exchanges, atOnce = 60, 4
	h := open(t, false, false, "BLINDPOST_CONNECTIONS_PER_IP=0", "BLINDPOST_AGENTKNOCK_CONNECTIONS_PER_MINUTE=0",
		"BLINDPOST_AGENTKNOCK_CLIENT_EXCHANGES_PER_MINUTE=0")
	h.SetDispatch(apigwtest.Dispatch{Refuse: 0.05})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	relay := &agentknock.Relay{URL: h.URL(), HTTP: h.httpAPI().URL, TLS: h.Client().Transport.(*http.Transport).TLSClientConfig}
	device := agentknock.NewDevice(relay, time.Now())
	client := agentknock.NewClient(relay, agentknock.NewAddress(), time.Now())
	client.DeviceID = device.ID
	must(device.Claim(ctx))
	must(device.SetAddress(ctx, client.AddressID))

	var mailboxes sync.Map // channels of the device's incoming messages, by request id
	mailbox := func(id string) chan agentknock.Incoming {
		c, _ := mailboxes.LoadOrStore(id, make(chan agentknock.Incoming, 2))
		return c.(chan agentknock.Incoming)
	}
	desk := device.Start(ctx, agentknock.DeskOptions{OnMessage: func(in agentknock.Incoming) { mailbox(in.RequestID) <- in }})
	defer desk.Stop()
	wantAtDevice := func(id, payload string) error {
		select {
		case in := <-mailbox(id):
			if string(in.Payload) != payload {
				return fmt.Errorf("the device gets %s, want %s", in.Payload, payload)
			}
			return nil
		case <-ctx.Done():
			return fmt.Errorf("the device does not get %s of %s", payload, id)
		}
	}
	exchange := func(s *agentknock.Session, id string) error {
		x := s.Begin(id, []byte(`"request"`))
		if err := wantAtDevice(id, `"request"`); err != nil {
			return err
		}
		desk.Respond(client.ID, id, []byte(`"`+id+`"`))
		if got, err := x.Response(ctx); err != nil || string(got) != `"`+id+`"` {
			return fmt.Errorf("the response to %s is %s: %w", id, got, err)
		}
		if err := x.Complete(ctx, []byte(`"completion"`)); err != nil {
			return err
		}
		return wantAtDevice(id, `"completion"`)
	}

	pairing := client.Start(ctx, agentknock.SessionOptions{Pairing: true})
	defer pairing.Stop()
	must(exchange(pairing, client.ID))
	must(desk.SetClientState(ctx, client.ID, "active"))
	session := client.Start(ctx, agentknock.SessionOptions{})
	defer session.Stop()
	var group errgroup.Group
	group.SetLimit(atOnce)
	for range exchanges {
		group.Go(func() error { return exchange(session, agentknock.NewID(time.Now())) })
	}
	must(group.Wait())
	if f := h.Faults(); f.Refused == 0 || f.Reordered == 0 {
		t.Errorf("Faults() = %+v, want refused and reordered frames", f)
	}

	id := agentknock.NewID(time.Now())
	_, err := session.Begin(id, []byte(`"`+strings.Repeat("x", apigw.MaxMessage)+`"`)).Response(ctx)
	if agentknock.CodeOf(err) != 1009 || len(mailbox(id)) != 0 {
		t.Errorf("a request above the limit ends with %v, and the device has got %d messages, want the code 1009 and no message", err, len(mailbox(id)))
	}
}
