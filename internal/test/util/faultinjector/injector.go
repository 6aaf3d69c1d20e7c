// Package faultinjector is shared by the rigs that run a relay for package history. It tracks the active faults,
// derives the relay's settings from a plan, and provides an in-memory network.
package faultinjector

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/internal/test/history"
	"blindpost/shared/push"
)

// A plan is the seeded schedule of a randomized test: a list of steps, some of which turn on a fault for a time.

// Injector tracks the faults that are active, and the shift of the clock. A rig asks it whether to fail or delay
// each operation. It is safe for concurrent use.
type Injector struct {
	mu       sync.Mutex
	rand     *rand.Rand
	faults   map[string]int
	shift    time.Duration
	Provider Provider
}

// New returns an Injector with the plan's seed and no active fault.
func New(p history.Plan) *Injector {
	return &Injector{rand: rand.New(rand.NewPCG(p.Seed, 3)), faults: map[string]int{}} //nolint:gosec // a seed must repeat its history
}

// Change begins a fault with +1 and ends it with -1.
func (in *Injector) Change(s history.Step, by int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.faults[s.Do] += by
	if s.Do == history.Clock {
		in.shift += time.Duration(by) * s.Shift()
	}
}

// Suffer keeps a fault active for the duration of its step. It implements history.Relay.
func (in *Injector) Suffer(s history.Step) {
	in.Change(s, +1)
	time.Sleep(s.For)
	in.Change(s, -1)
}

// ShouldInject returns true with probability 1/n while the fault is active.
func (in *Injector) ShouldInject(fault string, n int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.faults[fault] > 0 && in.rand.IntN(n) == 0
}

// OneIn returns true with probability 1/n.
func (in *Injector) OneIn(n int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.rand.IntN(n) == 0
}

// RandomDuration returns a random duration below d. Short ones are more likely.
func (in *Injector) RandomDuration(d time.Duration) time.Duration {
	in.mu.Lock()
	defer in.mu.Unlock()
	return time.Duration(in.rand.Int64N(int64(d))) >> in.rand.IntN(4)
}

// MaybeStall delays some calls while the fault history.Hiccups is active.
func (in *Injector) MaybeStall() {
	if in.ShouldInject(history.Hiccups, 12) {
		time.Sleep(in.RandomDuration(1500 * time.Millisecond))
	}
}

// Now returns the shifted time, without a monotonic reading that would hide the shift.
func (in *Injector) Now() time.Time {
	in.mu.Lock()
	defer in.mu.Unlock()
	return time.Now().Round(0).Add(in.shift)
}

// Pushes implements history.Relay.
func (in *Injector) Pushes() int { return int(in.Provider.Load()) }

// PushesTo returns the payloads of the pushes to a token, for package history.
func (in *Injector) PushesTo(token string) []string {
	in.Provider.mu.Lock()
	defer in.Provider.mu.Unlock()
	return slices.Clone(in.Provider.payloads[token])
}

// Provider is a mock push provider that counts and keeps pushes.
type Provider struct {
	atomic.Int64

	mu       sync.Mutex
	payloads map[string][]string // by token
}

// Send implements push.Sender.
func (p *Provider) Send(_ context.Context, n push.Notification) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.payloads == nil {
		p.payloads = map[string][]string{}
	}
	p.payloads[n.Token] = append(p.payloads[n.Token], string(n.Payload))
	p.Add(1)
	return nil
}

// Report calls f with the shift of the clock and the number of active faults of a kind. Neither changes during the call.
func (in *Injector) Report(fault string, f func(shift time.Duration, active int)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f(in.shift, in.faults[fault])
}
