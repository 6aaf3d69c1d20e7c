// Package weather has what the rigs of the histories share: the active faults, the settings of a plan, and a
// network in memory.
package weather

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/shared/proof/history"
	"blindpost/shared/push"
)

// Weather tracks the faults that are active, and the shift of the clock.
type Weather struct {
	mu       sync.Mutex
	rand     *rand.Rand
	faults   map[string]int
	shift    time.Duration
	Provider Provider
}

// New makes the weather of a plan, without any fault yet.
func New(p history.Plan) *Weather {
	return &Weather{rand: rand.New(rand.NewPCG(p.Seed, 3)), faults: map[string]int{}}
}

// Change begins a fault with +1 and ends it with -1.
func (w *Weather) Change(s history.Step, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.faults[s.Do] += by; s.Do == history.Clock {
		w.shift += time.Duration(by) * s.Shift()
	}
}

// Suffer implements history.Relay.
func (w *Weather) Suffer(s history.Step) {
	w.Change(s, +1)
	time.Sleep(s.For)
	w.Change(s, -1)
}

// Strikes is true in one of n calls while a fault lasts.
func (w *Weather) Strikes(fault string, n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults[fault] > 0 && w.rand.IntN(n) == 0
}

func (w *Weather) OneIn(n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rand.IntN(n) == 0
}

// UpTo draws a time. Short ones are more likely.
func (w *Weather) UpTo(d time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(w.rand.Int64N(int64(d))) >> w.rand.IntN(4)
}

func (w *Weather) Hiccup() {
	if w.Strikes(history.Hiccups, 12) {
		time.Sleep(w.UpTo(1500 * time.Millisecond))
	}
}

func (w *Weather) Now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Round(0).Add(w.shift)
}

// Pushes implements history.Relay.
func (w *Weather) Pushes() int { return int(w.Provider.Load()) }

// Provider counts pushes.
type Provider struct{ atomic.Int64 }

func (p *Provider) Send(context.Context, push.Notification) error {
	p.Add(1)
	return nil
}

// Report calls f with the shift of the clock and the number of active faults of a kind. Neither changes during the call.
func (w *Weather) Report(fault string, f func(shift time.Duration, active int)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w.shift, w.faults[fault])
}
