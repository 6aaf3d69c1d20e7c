package scenarios

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/util/wire"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/relay/admin"
)

// However a desk's changes overlap and are reordered, every call returns. Each client ends in the state that the order
// of the calls gives it, and its last call has the result of that order. -run 'Overlapping/drops/7$' repeats a script.
func TestDeskWithOverlappingChanges(t *testing.T) {
	for name, tt := range map[string]struct {
		seeds uint64
		burst int
		drops bool
	}{
		"reordering": {seeds: 8},
		"drops":      {seeds: 8, drops: true},
		"burst":      {seeds: 1, burst: 45},
	} {
		for seed := range tt.seeds {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				withPairedRelay(t, func(_ *testing.T, env *pairedRelay) {
					s := newOverlapScript(env, seed)
					defer time.Sleep(time.Second) // for the frames that the network still holds
					defer s.desk.Stop()
					s.respondInABurst(tt.burst)
					for range 10 {
						s.step(tt.drops)
					}
					s.check()
				})
			})
		}
	}
}

// The connection drops before the answer to a revocation. The answer to the second attempt is the true one.
func TestDeskResendsARevocation(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		desk := env.deviceThrough(reorderingDialer(env.at, 0)).Start(t.Context(), knockpeer.DeskOptions{})
		defer time.Sleep(time.Second) // for the frames that the network still holds
		defer desk.Stop()
		revoke := func(id string) error {
			env.must(desk.CaughtUp(t.Context()))
			result := make(chan error, 1)
			go func() { result <- desk.SetClientState(t.Context(), id, "revoked") }()
			env.Settle()
			desk.Drop()
			return <-result
		}
		if err := revoke(newID()); !isRefusal(err) {
			t.Errorf("SetClientState of an unknown client = %v, want the relay's refusal", err)
		}
		if err := revoke(env.client.ID); err != nil {
			t.Errorf("SetClientState of a paired client = %v, want nil", err)
		}
	})
}

// Each connection meets the rate limit behind the same refused revocations. If they were resent for ever, the later
// revocation would never reach the relay.
func TestRefusedRevocationsDoNotBlockADesk(t *testing.T) {
	const framesPerMinute = 6
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		online := make(chan struct{})
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			<-online
			return env.at.DialContext(ctx, network, address)
		}
		desk := env.deviceThrough(dial).Start(t.Context(), knockpeer.DeskOptions{})
		defer desk.Stop()
		for range framesPerMinute + 1 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = desk.SetClientState(ctx, newID(), "revoked") // the end of ctx does not withdraw it
			cancel()
		}
		close(online)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		defer cancel()
		if err := desk.SetClientState(ctx, env.client.ID, "revoked"); err != nil {
			t.Errorf("SetClientState behind refused revocations = %v, want nil", err)
		}
	}, withLimits(func(l *agentknock.Limits) { l.FramesPerMinute = framesPerMinute }))
}

// overlapScript makes random calls on a desk, whose frames are reordered in both directions.
type overlapScript struct {
	env     *pairedRelay
	random  *rand.Rand
	desk    *knockpeer.Desk
	clients []*scriptedClient
	calls   sync.WaitGroup
}

// scriptedClient has what the calls for one client would give if each had waited for the one before.
type scriptedClient struct {
	id          string
	wantState   string
	wantRefusal bool       // of the last call
	result      chan error // of the last call
}

func newOverlapScript(env *pairedRelay, seed uint64) *overlapScript {
	env.Sleep(time.Minute) // the pairing has counted towards the rate limit
	pending := env.newClient()
	pairing := env.open(pending.DialPairing(env.T.Context(), knockpeer.Options{}))
	pairing.send((&testExchange{env, pending, pending.ID}).message(knockpeer.Request))
	env.Settle()
	return &overlapScript{
		env:     env,
		random:  rand.New(rand.NewPCG(seed, 0)),
		desk:    env.deviceThrough(reorderingDialer(env.at, seed)).Start(env.T.Context(), knockpeer.DeskOptions{}),
		clients: []*scriptedClient{{id: env.client.ID, wantState: "active"}, {id: pending.ID, wantState: "pending"}},
	}
}

// respondInABurst makes flow control delay the answers to the changes that follow.
func (s *overlapScript) respondInABurst(n int) {
	session := s.env.client.Start(s.env.T.Context(), knockpeer.SessionOptions{})
	defer session.Stop()
	for _, x := range s.env.deliverRequests(session, n) {
		s.desk.Respond(s.env.client.ID, x.ID(), json.RawMessage(`2`))
	}
}

func (s *overlapScript) step(drops bool) {
	c := s.clients[s.random.IntN(len(s.clients))]
	state := []string{"active", "suspended"}[s.random.IntN(2)]
	if s.random.IntN(12) == 0 {
		state = "revoked"
	}
	s.change(c, state)
	if s.random.IntN(4) > 0 {
		s.desk.Respond(c.id, newID(), json.RawMessage(`2`)) // releases the change
	}
	if s.random.IntN(3) == 0 {
		s.env.Sleep(randomLatency(s.random) * 2)
		if drops {
			s.desk.Drop()
		}
	}
}

func (s *overlapScript) change(c *scriptedClient, state string) {
	s.env.T.Log(c.id, state)
	undoesRevocation := c.wantState == "revoked" && state != "revoked"
	suspendsPending := c.wantState == "pending" && state == "suspended"
	c.wantRefusal = undoesRevocation || suspendsPending
	if !c.wantRefusal {
		c.wantState = state
	}
	result := make(chan error, 1)
	c.result = result
	s.calls.Go(func() {
		ctx, cancel := context.WithTimeout(s.env.T.Context(), 2*time.Minute)
		defer cancel()
		err := s.desk.SetClientState(ctx, c.id, state)
		if err != nil && !isRefusal(err) {
			s.env.T.Errorf("SetClientState(%s, %s) = %v, want the relay's answer", c.id, state, err)
		}
		result <- err
	})
	s.env.Settle()
}

func isRefusal(err error) bool {
	_, is := errors.AsType[*knockpeer.RelayError](err)
	return is
}

func (s *overlapScript) check() {
	s.calls.Wait()
	group, err := s.env.operator().Show(s.env.T.Context(), admin.Request{ID: "agentknock/" + s.env.device.ID})
	s.env.must(err)
	states := map[string]string{}
	for _, peer := range group.Who {
		states[peer.ID] = peer.State
	}
	for _, c := range s.clients {
		if states[c.id] != c.wantState {
			s.env.T.Errorf("the state of %s is %q, want %s", c.id, states[c.id], c.wantState)
		}
		if c.result == nil {
			continue
		}
		if err := <-c.result; isRefusal(err) != c.wantRefusal {
			s.env.T.Errorf("the last SetClientState of %s = %v, want a refusal: %t", c.id, err, c.wantRefusal)
		}
	}
}

// reorderingDialer reaches the relay through a network that reorders frames, as API Gateway does.
func reorderingDialer(at *knockpeer.Relay, seed uint64) func(context.Context, string, string) (net.Conn, error) {
	seeds := rand.NewPCG(seed, 1)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		relay, err := at.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		go copyReordered(relay, far, seeds.Uint64())
		go copyReordered(far, relay, seeds.Uint64())
		return near, nil
	}
}

func randomLatency(random *rand.Rand) time.Duration {
	return time.Duration(random.Int64N(int64(2 * oneWay)))
}

// copyReordered passes on the header of the upgrade, and then each WebSocket frame with a latency of its own.
func copyReordered(dst, src net.Conn, seed uint64) {
	defer time.AfterFunc(2*oneWay, func() { dst.Close() })
	from := bufio.NewReader(src)
	for line := ""; line != "\r\n"; {
		var err error
		if line, err = from.ReadString('\n'); err != nil {
			return
		}
		_, _ = io.WriteString(dst, line) // the other direction notices that dst has ended
	}
	random := rand.New(rand.NewPCG(seed, 0))
	writing := make(chan struct{}, 1) // a wait for the pipe's own mutex would stop the fake clock
	for {
		f, err := wire.Read(from)
		if err != nil {
			return
		}
		if f.Header.Masked {
			ws.Cipher(f.Payload, f.Header.Mask, 0) // Read has unmasked it
		}
		time.AfterFunc(randomLatency(random), func() {
			writing <- struct{}{}
			_, _ = dst.Write(ws.MustCompileFrame(f))
			<-writing
		})
	}
}
