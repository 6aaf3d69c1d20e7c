package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/client/skald"
)

// idleResult is memory per idle connection, in bytes.
type idleResult struct {
	resident, anonymous float64
}

const (
	quietStep  = 500 * time.Millisecond
	quietSteps = 10
	// quietShare is how much of one processor a quiet relay may use, and by what
	// share its memory may change within quietSteps.
	quietShare = 0.02
)

var errNoUsage = errors.New("failed to measure memory: this system does not report the resource usage of a process")

// idle measures the memory per connection of a freshly started relay with n idle agents, each in a new
// namespace. It forces no garbage collection, but waits up to patience for the relay's memory to
// stabilize.
func (pool *connPool) idle(relay Relay, what string, n int, patience time.Duration) (idleResult, error) {
	before, ok := relay.Usage()
	if !ok {
		return idleResult{}, errNoUsage
	}
	if err := pool.connectIdle(n); err != nil {
		return idleResult{}, err
	}
	after, err := pool.quiet(relay, patience)
	if err != nil {
		return idleResult{}, err
	}
	relay.Measuring(what, 0)()
	if err := context.Cause(pool.ctx); err != nil { // a lost connection would make the result too low
		return idleResult{}, fmt.Errorf("an idle connection has ended: %w", err)
	}
	per := func(a, b int64) float64 { return float64(a-b) / float64(n) }
	return idleResult{
		resident:  per(after.Resident, before.Resident),
		anonymous: per(after.Anonymous, before.Anonymous),
	}, nil
}

// connectIdle connects n new agents that only answer pings.
func (pool *connPool) connectIdle(n int) error {
	ids, err := pool.agents(n)
	if err != nil {
		return err
	}
	return pool.each(n, setupConcurrency, func(i int) error {
		c, err := pool.connect(skald.AgentAuth(ids[i]))
		if err == nil {
			pool.watch("idle agent", c)
		}
		return err
	})
}

// quiet waits until the relay is nearly idle and its memory is stable, or until patience has
// passed. It returns the usage at that time.
func (pool *connPool) quiet(relay Relay, patience time.Duration) (Usage, error) {
	var last []Usage
	for end := time.Now().Add(patience); ; {
		u, ok := relay.Usage()
		if !ok {
			return Usage{}, errNoUsage
		}
		last = append(last, u)
		if len(last) > quietSteps {
			first := last[len(last)-1-quietSteps]
			busy := (u.CPU - first.CPU).Seconds() / (quietSteps * quietStep).Seconds()
			moved := float64(u.Resident-first.Resident) / float64(u.Resident)
			if busy < quietShare && moved < quietShare && moved > -quietShare {
				return u, nil
			}
		}
		if time.Now().After(end) {
			return u, nil
		}
		if err := pool.pause(quietStep); err != nil {
			return Usage{}, err
		}
	}
}
