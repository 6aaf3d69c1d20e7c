package scenarios

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"sync/atomic"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
)

// A program answers three waiting requests in OnMessage, waits for CaughtUp and returns from main. It has
// acknowledged the requests, so the relay does not deliver them again: a response that was not written is lost.
func TestDeskThatExitsAfterCaughtUpLosesNoResponse(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		session := env.client.Start(t.Context(), knockpeer.SessionOptions{})
		defer session.Stop()
		var exchanges []*knockpeer.Exchange
		for range 3 {
			exchanges = append(exchanges, session.Begin(newID(), json.RawMessage(`1`)))
		}
		env.Settle()

		program := &remoteProgram{relay: env.at}
		device := env.deviceThrough(program.dial)
		var desk atomic.Pointer[knockpeer.Desk]
		respond := func(in knockpeer.Incoming) { desk.Load().Respond(in.ClientID, in.RequestID, json.RawMessage(`2`)) }
		desk.Store(device.Start(t.Context(), knockpeer.DeskOptions{OnMessage: respond}))
		defer desk.Load().Stop() // only ends its goroutines, because nothing is written after the exit
		env.must(desk.Load().CaughtUp(env.stepContext()))
		program.exited.Store(true)

		for i, x := range exchanges {
			if got, err := x.Response(env.stepContext()); err != nil || string(got) != "2" {
				t.Errorf("Response of request %d = %s, %v, want 2", i+1, got, err)
			}
		}
	})
}

// The client gets a burst of responses at once. Flow control may delay the device's acks and receipts by 10 s
// for each window of 32 frames.
func TestDeskDeliversABurstAtOnce(t *testing.T) {
	const burst = 60
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		env.Sleep(time.Minute) // the pairing has counted towards the rate limit
		desk := env.device.Start(t.Context(), knockpeer.DeskOptions{})
		defer desk.Stop()
		session := env.client.Start(t.Context(), knockpeer.SessionOptions{})
		defer session.Stop()
		exchanges := env.deliverRequests(session, burst)

		start := time.Now()
		var answers []*knockpeer.Answer
		for _, x := range exchanges {
			answers = append(answers, desk.Respond(env.client.ID, x.ID(), json.RawMessage(`2`)))
		}
		for _, x := range exchanges {
			_, err := x.Response(env.stepContext())
			env.must(err)
		}
		if took := time.Since(start); took >= time.Second {
			t.Errorf("%d responses took %v of simulated time, want less than 1s", burst, took)
		}

		const pauses = 2 * burst / 32
		ctx, cancel := context.WithTimeout(t.Context(), pauses*10*time.Second+5*time.Second)
		defer cancel()
		for _, a := range answers {
			env.must(a.Received(ctx))
		}
	})
}

// An offline program responds, revokes the client, and responds to it again two seconds later.
func TestDeskSendsNoResponseAheadOfARevocation(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		var offline atomic.Bool
		device := env.deviceThrough(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if offline.Load() {
				return nil, net.ErrClosed
			}
			return env.at.DialContext(ctx, network, addr)
		})
		desk := device.Start(t.Context(), knockpeer.DeskOptions{})
		defer desk.Stop()
		session := env.client.Start(t.Context(), knockpeer.SessionOptions{})
		defer session.Stop()
		first := session.Begin(newID(), json.RawMessage(`1`))
		second := session.Begin(newID(), json.RawMessage(`1`))
		env.must(first.Delivered(env.stepContext()))
		env.must(second.Delivered(env.stepContext()))
		offline.Store(true)
		desk.Drop()
		env.Settle()

		desk.Respond(env.client.ID, first.ID(), json.RawMessage(`2`))
		revoked := make(chan error, 1)
		go func() { revoked <- desk.SetClientState(t.Context(), env.client.ID, "revoked") }()
		time.Sleep(2 * time.Second)
		desk.Respond(env.client.ID, second.ID(), json.RawMessage(`3`))
		offline.Store(false)
		env.must(<-revoked)
		<-session.Done()

		if got, err := first.Response(env.stepContext()); err != nil || string(got) != "2" {
			t.Errorf("Response before the revocation = %s, %v, want 2", got, err)
		}
		if got, err := second.Response(env.stepContext()); err == nil {
			t.Errorf("Response after the revocation = %s, want an error", got)
		}
	})
}

// Flow control delays the answers after a burst, so each revocation waits in vain for the one before.
func TestDeskRevokesSeveralClientsSoonAfterABurst(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		var clients []*knockpeer.Client
		for range 6 {
			env.Sleep(time.Minute) // pairings count towards the rate limit
			client := env.newClient()
			env.pair(client)
			clients = append(clients, client)
		}
		env.Sleep(time.Minute)
		var sessions []*knockpeer.Session
		for _, client := range clients {
			session := client.Start(t.Context(), knockpeer.SessionOptions{})
			defer session.Stop()
			sessions = append(sessions, session)
		}
		desk := env.device.Start(t.Context(), knockpeer.DeskOptions{})
		defer desk.Stop()
		asker := env.client.Start(t.Context(), knockpeer.SessionOptions{})
		defer asker.Stop()
		for _, x := range env.deliverRequests(asker, 50) {
			desk.Respond(env.client.ID, x.ID(), json.RawMessage(`2`))
		}

		start := time.Now()
		revoked := make(chan error, len(clients))
		for _, client := range clients {
			go func() { revoked <- desk.SetClientState(t.Context(), client.ID, "revoked") }()
		}
		for _, session := range sessions {
			<-session.Done()
		}
		if took := time.Since(start); took > 6*time.Second {
			t.Errorf("closing %d clients took %v of simulated time, want about 5s", len(clients), took)
		}
		for range clients {
			env.must(<-revoked)
		}
	})
}

// deliverRequests begins n exchanges, and waits until the device has their requests.
func (env *pairedRelay) deliverRequests(session *knockpeer.Session, n int) (exchanges []*knockpeer.Exchange) {
	for range n {
		x := session.Begin(newID(), json.RawMessage(`1`))
		env.must(x.Delivered(env.stepContext()))
		exchanges = append(exchanges, x)
	}
	return exchanges
}

// deviceThrough returns the paired device on another network, and without the published app's inbox.
func (env *pairedRelay) deviceThrough(dial func(context.Context, string, string) (net.Conn, error)) *knockpeer.Device {
	return &knockpeer.Device{
		ID:    env.device.ID,
		Token: env.device.Token,
		Relay: &knockpeer.Relay{URL: env.at.URL, Header: env.at.Header, DialContext: dial},
	}
}

// oneWay is the latency of a remoteProgram's network.
const oneWay = 25 * time.Millisecond

// remoteProgram is the network of a program that can exit. What the program wrote before its exit still
// arrives, and later writes and dials fail.
type remoteProgram struct {
	relay  *knockpeer.Relay
	exited atomic.Bool
}

func (p *remoteProgram) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if p.exited.Load() {
		return nil, net.ErrClosed
	}
	relay, err := p.relay.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	go copyDelayed(relay, far)
	go copyDelayed(far, relay)
	return &programConn{near, p}, nil
}

type programConn struct {
	net.Conn
	program *remoteProgram
}

func (c *programConn) Write(data []byte) (int, error) {
	if c.program.exited.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(data)
}

// copyDelayed passes on each read after oneWay, and closes dst after the end of src.
func copyDelayed(dst, src net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	underWay := make(chan packet, 1024)
	go func() {
		defer dst.Close()
		for p := range underWay {
			time.Sleep(time.Until(p.due))
			_, _ = dst.Write(p.data) // the other direction notices that dst has ended
		}
	}()
	defer close(underWay)
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		if err != nil {
			return
		}
		underWay <- packet{bytes.Clone(buf[:n]), time.Now().Add(oneWay)}
	}
}
