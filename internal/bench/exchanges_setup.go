package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// clientsPerDevice is how many clients ask one device.
const clientsPerDevice = 4

// agentknock is where the relay's Agentknock endpoints are.
func (t *Target) agentknock() *peer.Relay {
	at := &peer.Relay{URL: "wss://" + t.Host, TLS: t.TLS, Inbox: peer.Inbox{Room: peer.Published.Room}}
	at.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, t.Addr)
	}
	return at
}

// openExchanges makes devices and pairs clients with them: n clients in all.
func openExchanges(pool *connPool, n, size int) (*exchangeRun, error) {
	r := &exchangeRun{
		pool: pool, clock: time.Now(), payload: json.RawMessage(`"` + strings.Repeat("x", size-2) + `"`),
		devices: make([]*exchangeDevice, (n+clientsPerDevice-1)/clientsPerDevice), clients: make([]*exchangeClient, n),
	}
	at := pool.target.agentknock()
	err := pool.each(len(r.devices), setupConcurrency, func(i int) error {
		if err := r.openDevice(at, i); err != nil {
			return fmt.Errorf("failed to pair: %w", err)
		}
		return nil
	})
	return r, err
}

// openDevice registers device i and pairs its clients, using the library's device loop (a Desk). It
// then replaces those connections with plain ones for the measurement.
func (r *exchangeRun) openDevice(at *peer.Relay, i int) error {
	ctx, cancel := context.WithTimeout(r.pool.ctx, callTime)
	defer cancel()
	a := &exchangeDevice{run: r, device: peer.NewDevice(at, time.Now())}
	address := peer.NewAddress()
	err := a.device.Claim(ctx)
	for _, call := range []func() error{
		func() error { return a.device.SetAddress(ctx, address) },
		func() error { return a.device.SetPairing(ctx, true) },
	} {
		if err == nil {
			err = call()
		}
	}
	if err != nil {
		return err
	}
	r.devices[i] = a
	desk := a.device.Start(ctx, peer.DeskOptions{OnMessage: func(peer.Incoming) {}, Impatient: true})
	defer desk.Stop()
	pairing, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	go func() {
		select {
		case <-desk.Done(): // its clients would wait for it in vain
			lost(desk.Err())
		case <-pairing.Done():
		}
	}()
	for j := i * clientsPerDevice; j < min((i+1)*clientsPerDevice, len(r.clients)); j++ {
		k := &exchangeClient{run: r, client: peer.NewClient(at, address, time.Now()), open: make(map[string]*openExchange)}
		k.client.DeviceID = a.device.ID
		if err := r.pairClient(pairing, desk, k); err != nil {
			return err
		}
		r.clients[j] = k
	}
	desk.Stop()
	return r.connect(ctx, a, r.clients[i*clientsPerDevice:min((i+1)*clientsPerDevice, len(r.clients))])
}

// pairClient goes through an initial pairing.
func (r *exchangeRun) pairClient(ctx context.Context, desk *peer.Desk, k *exchangeClient) error {
	session := k.client.Start(ctx, peer.SessionOptions{Pairing: true, Impatient: true})
	defer session.Stop()
	x := session.Begin(k.client.ID, r.payload)
	if err := x.Delivered(ctx); err != nil {
		return err
	}
	if err := desk.SetClientState(ctx, k.client.ID, "active"); err != nil {
		return err
	}
	answer := desk.Respond(k.client.ID, k.client.ID, r.payload)
	if _, err := x.Response(ctx); err != nil {
		return err
	}
	if err := answer.Received(ctx); err != nil {
		return err
	}
	return x.Complete(ctx, r.payload)
}

// connect opens the connections that are measured.
func (r *exchangeRun) connect(ctx context.Context, a *exchangeDevice, clients []*exchangeClient) (err error) {
	dialled := make(chan struct{})
	caught := make(chan struct{})
	ready := false // owned by the read goroutine
	a.conn, err = a.device.Dial(ctx, peer.Options{OnFrame: func(f peer.Frame) {
		if ready {
			a.onFrame(f)
			return
		}
		<-dialled // the first frames may be here before a.conn is
		switch f.Type {
		case peer.CaughtUp:
			ready = true
			close(caught)
		case peer.Message: // the completion of a pairing
			_ = a.conn.Send(ctx, peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
		}
	}})
	if err != nil {
		return err
	}
	close(dialled)
	r.watch("answering device", a.conn)
	select {
	case <-caught:
	case <-ctx.Done():
		return errors.New("the relay did not send caught_up to a device")
	}
	for _, k := range clients {
		if k.conn, err = k.client.Dial(ctx, peer.Options{OnFrame: k.onFrame}); err != nil {
			return err
		}
		r.watch("asking client", k.conn)
	}
	return nil
}

// watch fails the pool when c ends, and drops c when the pool ends.
func (r *exchangeRun) watch(who string, c *peer.Conn) {
	context.AfterFunc(r.pool.ctx, c.Drop)
	r.pool.background(func() error {
		_, err := c.Next(context.Background())
		return fmt.Errorf("%s: %w", who, err)
	})
}
