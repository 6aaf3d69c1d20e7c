package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/standalone"
)

// testDevice is an Agentknock device that talks to a relay in a synctest bubble, on a fake clock.
type testDevice struct {
	w     *world
	relay *knockpeer.Relay
	peer  *knockpeer.Device
	addr  string
	conns []*lossyConn // those that it has dialled
}

// lossyConn is a connection that silently drops all data once gone is set.
type lossyConn struct {
	net.Conn
	gone atomic.Bool
}

func (l *lossyConn) Read(p []byte) (n int, err error) {
	for {
		if n, err = l.Conn.Read(p); err != nil || !l.gone.Load() {
			return n, err
		}
	}
}

func (l *lossyConn) Write(p []byte) (int, error) {
	if l.gone.Load() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

// vanish makes the device's existing connections drop all data. New connections work.
func (device *testDevice) vanish() {
	for _, l := range device.conns {
		l.gone.Store(true)
	}
	device.conns = nil
}

// peerConn is the test's side of a connection, as a client or as a device.
type peerConn struct {
	w    *world
	name string
	*knockpeer.Conn
}

// knockRelay is the relay of the bubble as the peers of Agentknock see it.
func (w *world) knockRelay() *knockpeer.Relay {
	from := w.NewIP()
	return &knockpeer.Relay{
		URL: "ws://relay", HTTP: "http://relay", Inbox: knockpeer.Published,
		Header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {from}},
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			nc, ok := w.Pipes.Dial("127.0.0.1")
			if !ok {
				return nil, errors.New("the relay is not listening")
			}
			return nc, nil
		},
	}
}

// stepContext is a context for what has to happen at once.
func (w *world) stepContext() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	w.T.Cleanup(cancel)
	return ctx
}

func (w *world) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// newDevice claims a device and gives it an address.
func (w *world) newDevice() *testDevice {
	w.T.Helper()
	device := &testDevice{w: w, relay: w.knockRelay(), addr: knockpeer.NewAddress()}
	own := w.knockRelay()
	own.Header = device.relay.Header // from the same address
	own.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := device.relay.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		device.conns = append(device.conns, &lossyConn{Conn: c})
		return device.conns[len(device.conns)-1], nil
	}
	device.peer = knockpeer.NewDevice(own, time.Now())
	w.Secrets.AddToken("a token", device.peer.Token)
	w.must(device.peer.Claim(w.stepContext()))
	w.must(device.peer.SetAddress(w.stepContext(), device.addr))
	return device
}

func (device *testDevice) wrapConn(name string, c *knockpeer.Conn, err error) *peerConn {
	device.w.T.Helper()
	device.w.must(err)
	device.w.T.Cleanup(c.Drop)
	return &peerConn{device.w, name, c}
}

// open connects the device, and returns the backlog that the relay sends before caught_up.
func (device *testDevice) open() (deviceConn *peerConn, waited []knockpeer.Frame) {
	device.w.T.Helper()
	c, err := device.peer.Dial(device.w.stepContext(), knockpeer.Options{})
	deviceConn = device.wrapConn("device", c, err)
	if f := deviceConn.next(); f.Type != knockpeer.PushRegistration {
		device.w.T.Fatalf("the device is first sent %s, want push_registration", f)
	}
	for {
		f := deviceConn.next()
		if f.Type == knockpeer.CaughtUp {
			return deviceConn, waited
		}
		waited = append(waited, f)
	}
}

// client makes a client that is paired and active.
func (device *testDevice) client(deviceConn *peerConn) *knockpeer.Client {
	device.w.T.Helper()
	m := knockpeer.NewClient(device.relay, device.addr, time.Now())
	m.DeviceID = device.peer.ID
	device.w.Secrets.AddToken("a token", m.Token)
	c, err := m.DialPairing(device.w.stepContext(), knockpeer.Options{})
	p := device.wrapConn("pairing client", c, err)
	p.publish(m.ID, m.ID)
	deviceConn.wantMessage(m.ID, knockpeer.Request)
	deviceConn.send(ack(m.ID, m.ID, knockpeer.Request))
	deviceConn.send(knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: m.ID, State: "active"})
	if f := deviceConn.next(); f.Type != knockpeer.ClientState || f.State != "active" {
		device.w.T.Fatalf("the device is sent %s, want the client state active", f)
	}
	p.want(knockpeer.Receipt)
	p.send(message(m.ID, m.ID, knockpeer.Completion, `"done"`))
	p.want(knockpeer.Ack)
	deviceConn.wantMessage(m.ID, knockpeer.Completion)
	deviceConn.send(ack(m.ID, m.ID, knockpeer.Completion))
	p.Close()
	return m
}

func (device *testDevice) dial(m *knockpeer.Client) *peerConn {
	device.w.T.Helper()
	c, err := m.Dial(device.w.stepContext(), knockpeer.Options{})
	return device.wrapConn("client", c, err)
}

func message(client, id, kind, payload string) knockpeer.Frame {
	return knockpeer.Frame{Type: knockpeer.Message, ClientID: client, RequestID: id, Kind: kind, Payload: json.RawMessage(payload)}
}

func ack(client, id, kind string) knockpeer.Frame {
	return knockpeer.Frame{Type: knockpeer.Ack, ClientID: client, RequestID: id, Kind: kind}
}

func resume(client, id string) knockpeer.Frame {
	return knockpeer.Frame{Type: knockpeer.Resume, ClientID: client, RequestID: id}
}

func (e *peerConn) send(f knockpeer.Frame) {
	e.w.T.Helper()
	e.w.must(e.Send(e.w.stepContext(), f))
}

func (e *peerConn) next() knockpeer.Frame {
	e.w.T.Helper()
	f, err := e.Next(e.w.stepContext())
	if err != nil {
		e.w.T.Fatalf("the %s received no frame: %v", e.name, err)
	}
	return f
}

func (e *peerConn) want(typ string) knockpeer.Frame {
	e.w.T.Helper()
	f := e.next()
	if f.Type != typ {
		e.w.T.Fatalf("the %s wants %s, gets %s", e.name, typ, f)
	}
	return f
}

func (e *peerConn) wantMessage(id, kind string) knockpeer.Frame {
	e.w.T.Helper()
	f := e.want(knockpeer.Message)
	if f.RequestID != id || f.Kind != kind {
		e.w.T.Fatalf("the %s wants the %s of %s, gets %s", e.name, kind, id, f)
	}
	return f
}

func (e *peerConn) wantState(id, want string) {
	e.w.T.Helper()
	f := e.want(knockpeer.State)
	got := strings.Join([]string{f.Exchange, f.Request, f.Response, f.Completion}, " ")
	if f.RequestID != id || got != want {
		e.w.T.Fatalf("the %s wants %s to be %s, it is %s", e.name, id, want, got)
	}
}

func (e *peerConn) wantError(code string) knockpeer.Frame {
	e.w.T.Helper()
	f := e.want(knockpeer.Error)
	if f.Code != code {
		e.w.T.Fatalf("the %s wants %s, gets %s", e.name, code, f)
	}
	return f
}

// wantNothing wants nothing to have come.
func (e *peerConn) wantNothing() {
	e.w.T.Helper()
	e.w.Sleep(time.Second) // a device handles what it has received
	e.w.Settle()
	if got := e.Waiting(); len(got) > 0 {
		e.w.T.Fatalf("the %s is sent %s, want nothing", e.name, got)
	}
}

func (e *peerConn) wantClosed(code int) {
	e.w.T.Helper()
	f, err := e.Next(e.w.stepContext())
	if err == nil {
		e.w.T.Fatalf("the %s wants to be closed, gets %s", e.name, f)
	}
	if got := knockpeer.CodeOf(err); got != code {
		e.w.T.Fatalf("the %s is closed with %d (%v), want %d", e.name, got, err, code)
	}
}

// publish sends a request and waits for its ack.
func (e *peerConn) publish(client, id string) {
	e.w.T.Helper()
	e.send(message(client, id, knockpeer.Request, fmt.Sprintf("%q", id)))
	if f := e.want(knockpeer.Ack); f.RequestID != id {
		e.w.T.Fatalf("the %s gets %s, want the ack of %s", e.name, f, id)
	}
}

// pair returns a device, its connection, and an active client that is offline.
func (w *world) pair() (*testDevice, *peerConn, *knockpeer.Client) {
	w.T.Helper()
	device := w.newDevice()
	deviceConn, _ := device.open()
	return device, deviceConn, device.client(deviceConn)
}

func newID() string { return knockpeer.NewID(time.Now()) }

// withLimits changes the limits of Agentknock.
func withLimits(change func(*agentknock.Limits)) func(*standalone.Config) {
	return func(c *standalone.Config) { change(&c.Limits.Agentknock) }
}

// A request and its response pass through the relay with these helpers, and the payload is unchanged.
func TestKnockBubble(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		id := newID()
		c.publish(m.ID, id)
		deviceConn.wantMessage(id, knockpeer.Request)
		deviceConn.send(ack(m.ID, id, knockpeer.Request))
		c.want(knockpeer.Receipt)
		deviceConn.send(message(m.ID, id, knockpeer.Response, `{"a": 1e999}`))
		deviceConn.want(knockpeer.Ack)
		if f := c.wantMessage(id, knockpeer.Response); string(f.Payload) != `{"a": 1e999}` {
			w.T.Errorf("the response is %s, want the bytes that the device sent", f.Payload)
		}
		c.send(ack(m.ID, id, knockpeer.Response))
		deviceConn.want(knockpeer.Receipt)
		c.wantNothing()
		deviceConn.wantNothing()
	})
}
