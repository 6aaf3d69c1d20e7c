// Package rig starts the relays that package history judges, and does the faults to them.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package rig

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/proof/history"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Plant changes the table, the queue or the front of a relay. It is called for each process.
// core gives the relay, once it runs.
type Plant func(o *relay.Options, core func() *relay.Relay)

// chosen are the settings of a plan. Most rates are off: the checkers do not model them.
func chosen(p history.Plan) map[string]string {
	all := map[string]string{
		"mailbox-cap": fmt.Sprint(p.Cap), "message-ttl": p.TTL.String(), "aelos-max-viewers": fmt.Sprint(history.Seats),
		"behind-proxy": "127.0.0.0/8", "trail": "0", "connections-per-ip": "0", "namespace-ttl": p.Idle.String(),
		"control-frames-per-minute": fmt.Sprint(p.Rate), "agentknock-device-open-exchanges": fmt.Sprint(p.Open),
	}
	for _, rate := range []string{
		"messages", "agentknock-client-exchanges", "agentknock-device-exchanges", "agentknock-connections",
		"aelos-commands", "aelos-handshakes", "aelos-viewer-frames",
	} {
		all[rate+"-per-minute"] = "0"
	}
	return all
}

func values(t *testing.T, p history.Plan) settings.Values {
	v := settings.Defaults()
	for name, text := range chosen(p) {
		if err := v.Set("", settings.Line, name, text); err != nil {
			t.Fatal(err)
		}
	}
	return v
}

func secrets(context.Context) ([]string, error) { return []string{history.AelosSecret}, nil }

var errKilled = errors.New("the process was killed")

// weather is the faults that last at the moment.
type weather struct {
	mu       sync.Mutex
	rand     *rand.Rand
	faults   map[string]int
	shift    time.Duration
	provider provider
}

func newWeather(p history.Plan) *weather {
	return &weather{rand: rand.New(rand.NewPCG(p.Seed, 3)), faults: map[string]int{}}
}

// change begins a fault with +1 and ends it with -1.
func (w *weather) change(s history.Step, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.faults[s.Do] += by; s.Do == history.Clock {
		w.shift += time.Duration(by) * s.Shift()
	}
}

// Suffer implements history.Relay.
func (w *weather) Suffer(s history.Step) {
	w.change(s, +1)
	time.Sleep(s.For)
	w.change(s, -1)
}

// strikes is true in one of n calls while a fault lasts.
func (w *weather) strikes(fault string, n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults[fault] > 0 && w.rand.IntN(n) == 0
}

func (w *weather) oneIn(n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rand.IntN(n) == 0
}

// upTo draws a time. Short ones are more likely.
func (w *weather) upTo(d time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(w.rand.Int64N(int64(d))) >> w.rand.IntN(4)
}

func (w *weather) hiccup() {
	if w.strikes(history.Hiccups, 12) {
		time.Sleep(w.upTo(1500 * time.Millisecond))
	}
}

// portion is how many frames a drain posts before it pauses, and how many operations a step of a
// list has. Narrow plans make it small, so that three phones have long mailboxes and long lists.
func portion(p history.Plan) int {
	if p.Theme == "" {
		return 0 // the default
	}
	return 3
}

func (w *weather) now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Round(0).Add(w.shift)
}

// Pushes implements history.Relay.
func (w *weather) Pushes() int { return int(w.provider.Load()) }

// provider counts pushes.
type provider struct{ atomic.Int64 }

func (p *provider) Send(context.Context, push.Notification) error {
	p.Add(1)
	return nil
}

// gated is a table whose calls pass a gate, which may delay them or make them fail.
type gated struct {
	table.Table
	gate func(ctx context.Context, writes bool, call func() error) error
}

func through[T any](ctx context.Context, g gated, writes bool, call func() (T, error)) (T, error) {
	var got, none T
	if err := g.gate(ctx, writes, func() (err error) { got, err = call(); return err }); err != nil {
		return none, err
	}
	return got, nil
}

func (g gated) Get(ctx context.Context, k table.Key) (table.Item, error) {
	return through(ctx, g, false, func() (table.Item, error) { return g.Table.Get(ctx, k) })
}

func (g gated) Query(ctx context.Context, q table.Query) (table.Page, error) {
	return through(ctx, g, false, func() (table.Page, error) { return g.Table.Query(ctx, q) })
}

func (g gated) Write(ctx context.Context, op table.Op) (table.Item, error) {
	return through(ctx, g, true, func() (table.Item, error) { return g.Table.Write(ctx, op) })
}

func (g gated) Transact(ctx context.Context, ops []table.Op) error {
	return g.gate(ctx, true, func() error { return g.Table.Transact(ctx, ops) })
}
