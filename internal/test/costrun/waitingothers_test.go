package costrun

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"testing"
	"time"

	"blindpost/internal/test/util/faultinjector"
	"blindpost/shared/client/aelos"
	"blindpost/shared/client/agentknock"
	dialect "blindpost/shared/dialect/aelos"
)

const (
	aelosARN = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:aelos"
	aelosKey = "the-key-that-signs-the-tokens-of-aelos"
	// aelosPace is how often an Aelos end pings or dials. The library leaves both to its caller.
	aelosPace = 30 * time.Second
)

// allProtocols has an idle timeout, because the Agentknock library sends no pings.
var allProtocols = variant{
	env:         []string{"BLINDPOST_AELOS_SECRET_ARN=" + aelosARN},
	secrets:     map[string]string{aelosARN: aelosKey},
	edge:        "the header that CloudFront adds",
	idleTimeout: 10 * time.Minute,
}

func TestWaitingOnAgentknock(t *testing.T) {
	priceStates(t, []waitingState{
		{"idle device", cheap, allProtocols, func(s *scene) {
			device, _ := s.agentknockPeers()
			s.runDesk(device)
		}},
		{"unanswered pairing", cheap, allProtocols, func(s *scene) {
			_, client := s.agentknockPeers()
			s.request(client, client.ID)
		}},
		{"unanswered request", cheap, allProtocols, func(s *scene) {
			device, client := s.agentknockPeers()
			desk := s.runDesk(device)
			pairing, exchange := s.request(client, client.ID)
			time.Sleep(time.Second)
			desk.Respond(client.ID, client.ID, []byte(`"response"`))
			_, err := exchange.Response(s.ctx)
			s.must(err)
			s.must(exchange.Complete(s.ctx, []byte(`"completion"`)))
			s.must(desk.SetClientState(s.ctx, client.ID, "active"))
			pairing.Stop()
			desk.Stop()
			s.request(client, agentknock.NewID(time.Now()))
		}},
		// The protocol closes a replaced device with 1000, so each copy reconnects as after a lost connection.
		{"two copies of a device", 45, allProtocols, func(s *scene) {
			device, _ := s.agentknockPeers()
			s.runDesk(device)
			s.runDesk(device)
		}},
	})
}

// agentknockPeers returns a registered device, and a client that knows its address.
func (s *scene) agentknockPeers() (*agentknock.Device, *agentknock.Client) {
	const endpoints = "localhost:80"
	pipes := faultinjector.NewPipes()
	s.t.Cleanup(pipes.Crash)
	server := &http.Server{Handler: s.stack.EndpointsAPI(s.variant.edge)}
	go func() { _ = server.Serve(pipes) }() // it ends with the listener
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == endpoints {
			return pipes.Dial()
		}
		return s.dialFrom(0)(ctx, network, address)
	}
	relay := &agentknock.Relay{URL: s.api.URL(), HTTP: "http://" + endpoints, TLS: s.tlsConfig(), DialContext: dial}
	device := agentknock.NewDevice(relay, time.Now())
	client := agentknock.NewClient(relay, agentknock.NewAddress(), time.Now())
	client.DeviceID = device.ID
	s.onNewID("agentknock/" + device.ID)
	s.must(device.Claim(s.ctx))
	s.must(device.SetAddress(s.ctx, client.AddressID))
	return device, client
}

func (s *scene) runDesk(device *agentknock.Device) *agentknock.Desk {
	desk := device.Start(s.ctx, agentknock.DeskOptions{})
	context.AfterFunc(s.ctx, desk.Stop)
	s.must(desk.CaughtUp(s.ctx))
	return desk
}

// request begins an exchange in a new session. The exchange with the client's own id is its pairing.
func (s *scene) request(client *agentknock.Client, id string) (*agentknock.Session, *agentknock.Exchange) {
	session := client.Start(s.ctx, agentknock.SessionOptions{Pairing: id == client.ID})
	context.AfterFunc(s.ctx, session.Stop)
	exchange := session.Begin(id, []byte(`"request"`))
	s.must(exchange.Accepted(s.ctx))
	return session, exchange
}

func TestWaitingOnAelos(t *testing.T) {
	keys, err := aelos.GenerateKeyPair(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	boat := aelos.NewBoat(aelos.BoatConfig{Keys: keys, Random: rand.Reader})
	viewer := aelos.NewViewer(aelos.ViewerConfig{Keys: keys, Boat: keys.Public, Random: rand.Reader})
	priceStates(t, []waitingState{
		{"boat without a viewer", cheap, allProtocols, func(s *scene) {
			s.runAelos(boat.Hello, aelos.BoatClaims("org", "boat", time.Now().Add(24*time.Hour)))
		}},
		{"viewer without a boat", cheap, allProtocols, func(s *scene) {
			s.runAelos(viewer.Hello, aelos.ControllerClaims("org", "user", "boat", time.Now().Add(24*time.Hour)))
		}},
		{"expired token", 25, allProtocols, func(s *scene) {
			s.runAelos(boat.Hello, aelos.BoatClaims("org", "boat", time.Now().Add(-time.Hour)))
		}},
	})
}

// runAelos pings at aelosPace, or dials if the connection has ended.
func (s *scene) runAelos(hello func(token string) aelos.Message, claims aelos.Claims) {
	token, err := aelos.Mint([]byte(aelosKey), claims)
	s.must(err)
	var current *aelos.Line
	s.every(aelosPace, func() {
		if current != nil && current.Send(s.ctx, aelos.PingMessage()) == nil {
			return
		}
		line, _, err := aelos.Dial(s.ctx, s.api.URL()+dialect.Path, aelos.DialOptions{Client: s.api.Client(), Base64: true})
		if err != nil {
			if s.ctx.Err() == nil {
				s.t.Errorf("Dial = %v, want a connection", err)
			}
			return
		}
		current = line
		s.tasks.Go(func() {
			defer line.Abort()
			err := line.Send(s.ctx, hello(token))
			for err == nil {
				_, err = line.Receive(s.ctx)
			}
		})
	})
}
