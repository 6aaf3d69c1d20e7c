package chaos

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// perAddress returns the flags that limit new connections per address. The limit is off outside Linux,
// where all clients share one loopback address.
func perAddress(limit string) []string {
	if runtime.GOOS != "linux" {
		limit = "0"
	}
	return []string{"--connections-per-ip", limit}
}

// 2,000 clients come back at once, first because their connections broke, while
// others are served; then because the relay was killed. Each has its own address,
// and the limit of 30 connections a minute is in force.
func testStorm(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir(), append(perAddress("30"), "--challenge-timeout", "2m")...)
	s.dialAs = ownAddress
	s.relay.Serve()
	const clients = 2000
	needFiles(t, 2*clients)
	phonesN := 3
	groups := s.newGroups(shortOrFull(120, 500), phonesN)
	var members []*member
	for _, h := range groups {
		members = append(members, h.agent)
		members = append(members, h.phones...)
	}
	for len(members) < clients { // agents without a phone
		members = append(members, s.register(s.members.newAgent()))
	}
	// Something waits for each phone.
	err := s.each(len(groups), func(i int) error {
		agent, err := s.connect(t.Context(), groups[i].agent, s.dialOptionsOf(groups[i].agent))
		if err != nil {
			return err
		}
		defer agent.leave()
		var messages []Message
		for _, ph := range groups[i].phones {
			for range 2 {
				messages = append(messages, s.ledger.Write(groups[i].agent.id, ph.id, false))
			}
		}
		if err := agent.post(300, messages...); err != nil {
			return err
		}
		if _, err := agent.barrier(); err != nil {
			return err
		}
		s.ledger.accept(messages...)
		return nil
	})
	if err != nil {
		t.Fatalf("failed to prepare: %v", err)
	}
	stored := len(groups) * phonesN * 2
	bystanders := s.newGroups(1, 2)[0]
	prepared := time.Since(began)

	// They come for the first time, to find their messages.
	probe := s.probe(bystanders)
	probe.retry.Store(true)
	first := s.connectAll(members)
	s.wantAllArrived()
	// Their connections break in one moment.
	first.closeAll((*wire).abort)
	second := s.connectAll(members)
	live, login := probe.end()
	s.wantNoInternal()
	s.relay.scrape()
	// The relay is killed.
	s.relay.kill()
	s.relay.start()
	second.closeAll((*wire).abort)
	third := s.connectAll(members)
	sum := s.wantAllArrived()
	s.wantNoInternal()
	third.closeAll((*wire).sendClose)
	s.relay.Stop()
	s.relay.WantNoErrors()
	report("storm", began, "%d clients with TLS at once (prepared in %.1f s), back with %d messages waiting in %v, after a cut in %v, after a kill in %v, bound %v; bystanders: live %v, login %v; %d came again",
		clients, prepared.Seconds(), stored, first, second, third, returnBound, live, login, sum.Repeated)
}

// wantNoInternal fails the test if a connection was closed for a fault of the
// relay.
func (s *scenario) wantNoInternal() {
	s.t.Helper()
	if n := s.relay.peek()[`blindpost_closes_total{code="1011"}`]; n != 0 {
		s.t.Errorf("%v connections were closed with 1011, want none", n)
	}
}

// reconnectWave is the result of connecting all members at once.
type reconnectWave struct {
	peers []*peer
	took  time.Duration
	// retries counts attempts that had to be repeated: nobody listened yet, or the
	// relay gave up a handshake that it had no time for.
	retries int64
}

func (r reconnectWave) String() string {
	return fmt.Sprintf("%.1f s (%d tries repeated)", r.took.Seconds(), r.retries)
}

// connectAll connects all members at once, with retries, and waits for the last one.
func (s *scenario) connectAll(members []*member) reconnectWave {
	s.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.t.Context(), returnBound)
	defer cancel()
	r := reconnectWave{peers: make([]*peer, len(members))}
	var again atomic.Int64
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			for ctx.Err() == nil {
				p, err := s.connect(ctx, m, s.dialOptionsOf(m))
				if err == nil {
					r.peers[i] = p
					return
				}
				again.Add(1)
				s.checkDisconnect(m, err, nil)
				sleep(ctx, 50*time.Millisecond)
			}
		})
	}
	all.Wait()
	r.took = time.Since(began)
	r.retries = again.Load()
	late := 0
	for _, p := range r.peers {
		if p == nil {
			late++
			continue
		}
		s.t.Cleanup(p.w.abort)
	}
	if late > 0 {
		s.t.Fatalf("%d of %d clients are not back after %v, with %d tries repeated", late, len(members), returnBound, r.retries)
	}
	return r
}

// closeAll ends all connections at once.
func (r reconnectWave) closeAll(end func(*wire)) {
	for _, p := range r.peers {
		go end(p.w)
	}
	for _, p := range r.peers {
		<-p.done
	}
}
