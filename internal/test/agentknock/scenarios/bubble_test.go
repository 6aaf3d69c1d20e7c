package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/standalone"
)

// pairedRelay is a relay in a synctest bubble, with a device and an active client. It serves the
// tests that depend on time; the others are in the conformance suite.
type pairedRelay struct {
	*world
	at      *knockpeer.Relay
	device  *knockpeer.Device
	address string
	client  *knockpeer.Client
}

// withPairedRelay runs a scenario on a pairedRelay with the default limits, as modified by change.
func withPairedRelay(t *testing.T, scenario func(t *testing.T, env *pairedRelay), change ...func(*standalone.Config)) {
	t.Helper()
	inBubble(t, func(t *testing.T, w *world) {
		env := &pairedRelay{world: w, address: knockpeer.NewAddress()}
		env.at = &knockpeer.Relay{
			URL:    "ws://relay",
			Inbox:  knockpeer.Published,
			Header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {"198.18.0.1"}},
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				conn, ok := w.Pipes.Dial("127.0.0.1")
				if !ok {
					return nil, errors.New("the relay is not listening")
				}
				return conn, nil
			},
		}
		env.device = knockpeer.NewDevice(env.at, time.Now())
		env.Secrets.AddToken("a token", env.device.Token)
		for _, call := range []func(context.Context) error{
			env.device.Claim,
			func(ctx context.Context) error { return env.device.SetAddress(ctx, env.address) },
			func(ctx context.Context) error { return env.device.SetPairing(ctx, true) },
			func(ctx context.Context) error { return env.device.SetPush(ctx, "the-fid-of-the-phone") },
		} {
			if err := call(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		env.client = env.newClient()
		env.pair(env.client)
		env.Pushes.Take()
		scenario(t, env)
	}, append([]func(*standalone.Config){func(c *standalone.Config) { c.Limits.Relay.ConnectionsPerIP = 0 }}, change...)...)
}

func (env *pairedRelay) newClient() *knockpeer.Client {
	c := knockpeer.NewClient(env.at, env.address, time.Now())
	c.DeviceID = env.device.ID
	env.Secrets.AddToken("a token", c.Token)
	return c
}

// pair runs c's whole initial pairing, which leaves c active and both sides offline.
func (env *pairedRelay) pair(c *knockpeer.Client) {
	env.T.Helper()
	cc := env.open(c.DialPairing(env.T.Context(), knockpeer.Options{}))
	deviceConn := env.dialDevice()
	x := &testExchange{env, c, c.ID}
	cc.send(x.message(knockpeer.Request))
	deviceConn.want(x.message(knockpeer.Request))
	deviceConn.send(x.ack(knockpeer.Request), knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: c.ID, State: "active"})
	deviceConn.want(knockpeer.Frame{Type: knockpeer.ClientState, ClientID: c.ID, State: "active"})
	cc.want(x.ack(knockpeer.Request), x.receipt(knockpeer.Request))
	cc.send(x.message(knockpeer.Completion))
	deviceConn.want(x.message(knockpeer.Completion))
	deviceConn.send(x.ack(knockpeer.Completion))
	cc.want(x.ack(knockpeer.Completion), x.receipt(knockpeer.Completion))
	cc.conn.Close()
	deviceConn.conn.Close()
	env.Settle()
}

// pairedConn is the test's side of a connection to a pairedRelay.
type pairedConn struct {
	env  *pairedRelay
	conn *knockpeer.Conn
}

func (env *pairedRelay) open(conn *knockpeer.Conn, err error) *pairedConn {
	env.T.Helper()
	if err != nil {
		env.T.Fatal(err)
	}
	env.T.Cleanup(conn.Drop)
	return &pairedConn{env, conn}
}

// dialDevice connects the device, and expects exactly the waiting frames before caught_up.
func (env *pairedRelay) dialDevice(waiting ...frame) *pairedConn {
	env.T.Helper()
	deviceConn := env.open(env.device.Dial(env.T.Context(), knockpeer.Options{}))
	deviceConn.want(knockpeer.Frame{Type: knockpeer.PushRegistration, State: "registered"})
	deviceConn.want(waiting...)
	deviceConn.want(frame{Type: knockpeer.CaughtUp})
	return deviceConn
}

// dialClient connects the client.
func (env *pairedRelay) dialClient() *pairedConn {
	env.T.Helper()
	return env.open(env.client.Dial(env.T.Context(), knockpeer.Options{}))
}

type frame = knockpeer.Frame

func (c *pairedConn) send(fs ...frame) {
	c.env.T.Helper()
	for _, f := range fs {
		if err := c.conn.Send(c.env.T.Context(), f); err != nil {
			c.env.T.Fatal(err)
		}
	}
}

// next returns the next frame, which must arrive within a second.
func (c *pairedConn) next() frame {
	c.env.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	f, err := c.conn.Next(ctx)
	if err != nil {
		c.env.T.Fatal(err)
	}
	return f
}

// want expects these frames in order. It skips reports that a client is pending.
func (c *pairedConn) want(fs ...frame) {
	c.env.T.Helper()
	for _, want := range fs {
		got := c.next()
		for got.Type == knockpeer.ClientState && got.State == "pending" {
			got = c.next()
		}
		if got.AddressID != "" {
			got.AddressID = "" // of initial pairings
		}
		if string(got.Encode()) != string(want.Encode()) {
			c.env.T.Fatalf("received %s, want %s", got, want)
		}
	}
}

// wantState resumes x and expects the given snapshot, or inactive if want is the zero value.
func (c *pairedConn) wantState(x *testExchange, want knockpeer.Snapshot) {
	c.env.T.Helper()
	c.send(x.frame(knockpeer.Resume, ""))
	f := c.next()
	if want == (knockpeer.Snapshot{}) {
		if f.Type != knockpeer.Inactive || f.Kind != "" {
			c.env.T.Fatalf("received %s, want inactive", f)
		}
		return
	}
	if f.Type != knockpeer.State || f.Snapshot != want {
		c.env.T.Fatalf("received %s, want %+v", f, want)
	}
}

// testExchange builds the frames of one exchange.
type testExchange struct {
	env    *pairedRelay
	client *knockpeer.Client
	id     string
}

func (env *pairedRelay) newExchange() *testExchange {
	return &testExchange{env, env.client, knockpeer.NewID(time.Now())}
}

func (x *testExchange) frame(kind, of string) frame {
	return frame{Type: kind, ClientID: x.client.ID, RequestID: x.id, Kind: of}
}

func (x *testExchange) message(kind string) frame {
	f := x.frame(knockpeer.Message, kind)
	f.Payload = json.RawMessage(`{"sealed":"` + kind + `"}`)
	return f
}

func (x *testExchange) ack(kind string) frame     { return x.frame(knockpeer.Ack, kind) }
func (x *testExchange) receipt(kind string) frame { return x.frame(knockpeer.Receipt, kind) }

func snapshot(exchange, request, response, completion string) knockpeer.Snapshot {
	return knockpeer.Snapshot{Exchange: exchange, Request: request, Response: response, Completion: completion}
}
