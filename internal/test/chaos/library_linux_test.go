package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"blindpost/shared/client/skald"
)

// libraryGroup is like a probe, but its members use the Go client library. So they have acknowledged
// delivery, which the raw peers do not offer.
type libraryGroup struct {
	s              *scenario
	agent          *skald.Agent
	id             uint32 // of the agent, in the ledger
	phone, visitor *libraryPhone
}

type libraryPhone struct {
	*skald.Client
	id   uint32
	stop func()
}

// numbered is the body of a message.
type numbered struct {
	N uint32 `json:"n"`
}

// keepRunning calls run in the background. stop ends its context, and waits for it.
func keepRunning(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx) }) // a member reports its failure as an event too
	return func() {
		cancel()
		running.Wait()
	}
}

// newLibraryGroup connects an agent and pairs two phones with it. They disconnect when the test ends.
func (s *scenario) newLibraryGroup() *libraryGroup {
	s.t.Helper()
	g := &libraryGroup{s: s, id: s.members.last.Add(1)}
	ctx, cancel := context.WithTimeout(s.t.Context(), returnBound)
	defer cancel()
	must := func(err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatalf("failed to set up the library's group: %v", err)
		}
	}
	url := "wss://" + s.relay.Address
	var err error
	g.agent, err = skald.NewAgent(skald.AgentConfig{Config: g.config(g.id), URL: url, Policy: skald.TrustRelay})
	must(err)
	s.t.Cleanup(keepRunning(g.agent.Run))
	must(g.agent.WaitConnected(ctx))
	pair := func() *libraryPhone {
		p := &libraryPhone{id: s.members.last.Add(1)}
		p.Client, err = skald.NewClient(skald.ClientConfig{Config: g.config(p.id), URL: url})
		must(err)
		window, err := g.agent.StartPairing(ctx, time.Minute)
		must(err)
		must(p.Pair(ctx, window.QR))
		p.stop = keepRunning(p.Run)
		s.t.Cleanup(func() { p.stop() })
		must(p.WaitConnected(ctx))
		return p
	}
	g.phone = pair()
	g.visitor = pair()
	return g
}

func (g *libraryGroup) config(id uint32) skald.Config {
	return skald.Config{
		Store: new(skald.MemoryStore), OnEvent: g.checker(id),
		Dial: skald.DialOptions{
			TLSConfig: g.s.relay.TLS.Clone(),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return dialTCP(ctx, g.s.relay.Address, ownAddress(&member{id: g.id}))
			},
		},
	}
}

func (g *libraryGroup) reportFault(id uint32, format string, args ...any) {
	g.s.ledger.ReportFault("member %d, which uses the library, %s", id, fmt.Sprintf(format, args...))
}

// checker returns the event handler of a member. It records messages and faults in the ledger.
func (g *libraryGroup) checker(id uint32) func(context.Context, skald.Event) {
	paired := false // until then a phone retries, because the agent has yet to authorize it
	return func(_ context.Context, e skald.Event) {
		switch e := e.(type) {
		case skald.Connected:
			paired = true
		case skald.Disconnected:
			// A busy machine may be too late for a handshake, and the library then tries again.
			if paired && e.Err != nil && (e.WasConnected || e.Final || isRefusal(e.Err)) {
				g.reportFault(id, "is cut off: %v", e.Err)
			}
		case skald.Fault:
			g.reportFault(id, "is refused: %v", e.Err)
		case skald.Dropped:
			// The visitor may leave before it has acknowledged a message.
			if !errors.Is(e.Err, skald.ErrReplay) || id != g.visitor.id {
				g.reportFault(id, "cannot take a message: %v", e.Err)
			}
		case skald.PeerOffline:
			g.reportFault(id, "hears that a connected phone is offline")
		case skald.Message:
			var body numbered
			if err := json.Unmarshal(e.Payload.Body, &body); err != nil {
				g.reportFault(id, "gets a message that has changed: %v", err)
				return
			}
			// The library drops the relay's repetitions. So all of a phone's connections count as one, on which
			// the ledger allows none.
			g.s.ledger.Arrive(id, Message{From: g.id, To: id, N: body.N, Live: e.Live})
		}
	}
}

// isRefusal reports whether the relay has answered the library's attempt to connect with a refusal.
func isRefusal(err error) bool {
	var relay *skald.RelayError
	return errors.As(err, &relay) || strings.Contains(err.Error(), "HTTP status")
}

// start sends messages, and lets the visitor leave and return, until stop is called. The visitor is then connected.
func (g *libraryGroup) start(at pace) (stop func()) {
	return keepRunning(func(ctx context.Context) error {
		var sending sync.WaitGroup
		defer sending.Wait()
		sending.Go(func() { g.send(ctx, g.phone, true, at.liveEvery) })
		sending.Go(func() { g.send(ctx, g.visitor, false, at.storedEvery) })
		for sleep(ctx, jitter(at.stay)) {
			g.visitor.stop()
			sleep(ctx, at.away)
			g.visitor.stop = keepRunning(g.visitor.Run)
			soon, cancel := context.WithTimeout(context.WithoutCancel(ctx), returnBound)
			if err := g.visitor.WaitConnected(soon); err != nil {
				g.reportFault(g.visitor.id, "does not come back: %v", err)
			}
			cancel()
		}
		return nil
	})
}

func (g *libraryGroup) send(ctx context.Context, to *libraryPhone, live bool, every time.Duration) {
	for sleep(ctx, jitter(every)) {
		l := g.s.ledger.Write(g.id, to.id, live)
		g.s.ledger.Expect(l) // no flood excuses a loss, even of a live message
		p, err := g.agent.NewPayload(skald.KindNotification, numbered{l.N})
		if err == nil {
			err = g.agent.Send(context.WithoutCancel(ctx), to.Identity().PublicKey(), p, live)
		}
		if err != nil {
			g.reportFault(g.id, "cannot send %v: %v", l, err)
		}
	}
}
