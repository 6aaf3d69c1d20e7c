package chaos

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/client/agentknock"
)

const (
	otherClients = 8
	askFor       = 10 * time.Second
	askEvery     = 2 * time.Second       // for each other client, within its rate limit
	wantsOpen    = 100                   // within the greedy client's connections per minute
	mayBeOpen    = 64 + 4                // a few more than the default limit of open exchanges
	resumeEach   = 50 * time.Millisecond // the default frame rate of a connection
)

// testGreedyClient checks that the relay limits the connections of one Agentknock client, and that the
// device's other clients keep working. The greedy client sends resume frames at the maximum rate on
// each connection. The test prints the others' latency with and without it.
func testGreedyClient(t *testing.T, u *run) {
	began := time.Now()
	confined, _ := u.serveConfined(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	last := byte(0)
	at := func() *agentknock.Relay {
		last++
		return confined.relay.agentknock(net.IPv4(127, 99, 0, last))
	}
	device := agentknock.NewDevice(at(), time.Now())
	address := agentknock.NewAddress()
	if err := errors.Join(device.Claim(ctx), device.SetAddress(ctx, address)); err != nil {
		t.Fatal(err)
	}
	var desk *agentknock.Desk
	ready := make(chan struct{})
	desk = device.Start(ctx, agentknock.DeskOptions{OnMessage: func(in agentknock.Incoming) {
		<-ready
		if in.Kind == agentknock.Request && in.AddressID == "" {
			desk.Respond(in.ClientID, in.RequestID, []byte(`"yes"`))
		}
	}})
	close(ready)
	defer desk.Stop()
	client := func() *agentknock.Client {
		c := agentknock.NewClient(at(), address, time.Now())
		c.DeviceID = device.ID
		s := c.Start(ctx, agentknock.SessionOptions{Pairing: true})
		defer s.Stop()
		err := s.Begin(c.ID, []byte(`"hello"`)).Accepted(ctx)
		if err := errors.Join(err, desk.SetClientState(ctx, c.ID, "active")); err != nil {
			t.Fatal(err)
		}
		return c
	}
	greedy := client()
	var clients []*agentknock.Client
	for range otherClients {
		clients = append(clients, client())
	}
	ask := func() (all Latencies) {
		var mu sync.Mutex
		var asking sync.WaitGroup
		until := time.Now().Add(askFor)
		for i, c := range clients {
			asking.Go(func() {
				s := c.Start(ctx, agentknock.SessionOptions{})
				defer s.Stop()
				sleep(ctx, askEvery/otherClients*time.Duration(i))
				for time.Now().Before(until) {
					began := time.Now()
					x := s.Begin(agentknock.NewID(began), []byte(`"may I?"`))
					_, err := x.Response(ctx)
					took := time.Since(began)
					if err := errors.Join(err, x.Complete(ctx, []byte(`"thanks"`))); err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					all = append(all, took)
					mu.Unlock()
					sleep(ctx, askEvery-time.Since(began))
				}
			})
		}
		asking.Wait()
		return all
	}
	quiet := ask()
	sockets, refused, end := occupy(ctx, t, greedy)
	beside := ask()
	end()
	confined.relay.scrape()
	report("greedy", began, "exchanges of %d clients of a device: %v; beside one of its clients that holds %d sockets, is refused %d, and asks on each 20 times a second: %v",
		otherClients, quiet, sockets, refused, beside)
	if sockets > mayBeOpen || sockets < mayBeOpen/2 {
		t.Errorf("the greedy client holds %d sockets and was refused %d, want %d at most", sockets, refused, mayBeOpen)
	}
}

// occupy tries to open wantsOpen connections for c, and keeps resuming a finished exchange on each
// until end is called.
func occupy(ctx context.Context, t *testing.T, c *agentknock.Client) (open, refused int, end func()) {
	t.Helper()
	session := c.Start(ctx, agentknock.SessionOptions{})
	settled := agentknock.NewID(time.Now())
	x := session.Begin(settled, []byte(`"may I?"`))
	_, err := x.Response(ctx)
	if err := errors.Join(err, x.Complete(ctx, []byte(`"thanks"`))); err != nil {
		t.Fatal(err)
	}
	session.Stop()
	ctx, stop := context.WithCancel(ctx)
	var asking sync.WaitGroup
	var answers atomic.Int64
	for range wantsOpen {
		conn, err := c.Dial(ctx, agentknock.Options{})
		var no *agentknock.Refusal
		if errors.As(err, &no) && no.Status == http.StatusTooManyRequests && no.RetryAfter > 0 {
			refused++
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		open++
		asking.Go(func() {
			defer conn.Drop()
			go func() {
				for {
					f, err := conn.Next(ctx)
					if ctx.Err() != nil {
						return
					}
					if err != nil || f.Type != agentknock.State {
						t.Errorf("the greedy client got %s, %v, want a state frame", f, err)
						return
					}
					answers.Add(1)
				}
			}()
			resume := agentknock.Frame{Type: agentknock.Resume, ClientID: c.ID, RequestID: settled}
			for conn.Send(ctx, resume) == nil && sleep(ctx, resumeEach) {
			}
		})
	}
	return open, refused, func() {
		stop()
		asking.Wait()
		if answers.Load() < int64(open) {
			t.Errorf("the greedy client got %d answers, want at least as many as its %d sockets", answers.Load(), open)
		}
	}
}
