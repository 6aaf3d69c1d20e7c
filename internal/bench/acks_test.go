//go:build unix

package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	sk "blindpost/shared/client/skald"
)

const (
	libraryPairs = 8
	// libraryWindow is how many messages of a pair are under way. Without a bound the relay would
	// drop live messages for a recipient that reads too slowly.
	libraryWindow = 128
)

// BenchmarkAcks measures the cost of acknowledged delivery in the client library, against a relay in
// this process. Each iteration runs one round with acknowledgements and one without, in alternating
// order, so that other load on the machine affects both alike. Each ratio is the median of
// with/without.
func BenchmarkAcks(b *testing.B) {
	b.Run("live", func(b *testing.B) { compareAcks(b, true, 1000) })
	b.Run("stored", func(b *testing.B) { compareAcks(b, false, 250) })
}

func compareAcks(b *testing.B, live bool, each int) {
	r, err := (&launcher{t: b}).launch(b.Context(), false, "")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := r.Stop(); err != nil {
			b.Error(err)
		}
	})
	const with, without = 0, 1
	var pairs [2][]*libraryPair
	for side := range pairs {
		for range libraryPairs {
			pairs[side] = append(pairs[side], newLibraryPair(b, r.Target(), side == without))
		}
		runRound(b, pairs[side], live, each) // warms up
	}
	var rounds [2][]roundCost
	for first := 0; b.Loop(); first = 1 - first {
		for _, side := range []int{first, 1 - first} {
			rounds[side] = append(rounds[side], runRound(b, pairs[side], live, each))
		}
	}
	report := func(unit, ratio string, of func(roundCost) float64) {
		var acked, plain, ratios []float64
		for i := range rounds[with] {
			x, y := of(rounds[with][i]), of(rounds[without][i])
			acked = append(acked, x)
			plain = append(plain, y)
			ratios = append(ratios, x/y)
		}
		b.ReportMetric(middle(acked), unit+"-acks")
		b.ReportMetric(middle(plain), unit+"-plain")
		b.ReportMetric(middle(ratios), ratio)
	}
	report("msgs/s", "rate-ratio", func(c roundCost) float64 { return c.perSecond })
	report("cpu-µs/msg", "cpu-ratio", func(c roundCost) float64 { return c.cpuMicros })
	report("allocs/msg", "allocs-ratio", func(c roundCost) float64 { return c.allocs })
	b.ReportMetric(0, "ns/op")
}

func middle(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}

// roundCost is for one message, with relay, sender and recipient together.
type roundCost struct{ perSecond, cpuMicros, allocs float64 }

func runRound(b *testing.B, pairs []*libraryPair, live bool, each int) roundCost {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	cpuBefore, allocsBefore := processUse(b)
	began := time.Now()
	errs := make([]error, len(pairs))
	var wg sync.WaitGroup
	for i, p := range pairs {
		wg.Go(func() { errs[i] = p.send(ctx, live, each) })
	}
	wg.Wait()
	took := time.Since(began)
	if err := errors.Join(errs...); err != nil {
		b.Fatal(err)
	}
	if !live {
		time.Sleep(100 * time.Millisecond) // the last deletions belong to this round's processor time
	}
	cpu, allocs := processUse(b)
	n := float64(len(pairs) * each)
	return roundCost{n / took.Seconds(), float64((cpu - cpuBefore).Microseconds()) / n, float64(allocs-allocsBefore) / n}
}

func processUse(b *testing.B) (cpu time.Duration, allocs uint64) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), m.Mallocs
}

// libraryPair is an agent that sends to its phone.
type libraryPair struct {
	agent   *sk.Agent
	phone   sk.PublicKey
	payload sk.Payload
	// arrived receives a value for each message that the phone has handled.
	arrived chan struct{}
}

func newLibraryPair(b *testing.B, to Target, disableAcks bool) *libraryPair {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	p := &libraryPair{arrived: make(chan struct{}, libraryWindow)}
	config := func() sk.Config {
		return sk.Config{
			Store: &sk.MemoryStore{}, DisableAcks: disableAcks, Dial: sk.DialOptions{TLSConfig: to.TLS.Clone()},
			OnEvent: func(_ context.Context, e sk.Event) {
				if _, ok := e.(sk.Message); ok {
					p.arrived <- struct{}{}
				}
			},
		}
	}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	run := func(peer func(context.Context) error) {
		running.Go(func() {
			if err := peer(b.Context()); err != nil {
				b.Error(err)
			}
		})
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	url := "wss://" + to.Addr
	var err error
	p.agent, err = sk.NewAgent(sk.AgentConfig{Config: config(), URL: url, Policy: sk.TrustRelay})
	must(err)
	run(p.agent.Run)
	must(p.agent.WaitConnected(ctx))
	phone, err := sk.NewClient(sk.ClientConfig{Config: config(), URL: url})
	must(err)
	pairing, err := p.agent.StartPairing(ctx, time.Minute)
	must(err)
	must(phone.Pair(ctx, pairing.QR))
	run(phone.Run)
	must(phone.WaitConnected(ctx))
	if p.agent.Acknowledged() == disableAcks || phone.Acknowledged() == disableAcks {
		b.Fatalf("with DisableAcks %v, agent and phone have acknowledgements: %v, %v", disableAcks, p.agent.Acknowledged(), phone.Acknowledged())
	}
	p.phone = phone.Identity().PublicKey()
	p.payload, err = p.agent.NewPayload(sk.KindInboxUpdate, map[string]string{"text": strings.Repeat("x", 150)})
	must(err)
	return p
}

// send returns when the phone has had n more messages.
func (p *libraryPair) send(ctx context.Context, live bool, n int) error {
	for sent, arrived := 0, 0; arrived < n; {
		if sent < n && sent-arrived < libraryWindow {
			if err := p.agent.Send(ctx, p.phone, p.payload, live); err != nil {
				return err
			}
			sent++
			continue
		}
		select {
		case <-p.arrived:
			arrived++
		case <-ctx.Done():
			return fmt.Errorf("%d of %d messages have arrived: %w", arrived, sent, context.Cause(ctx))
		}
	}
	return nil
}
