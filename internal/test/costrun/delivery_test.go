package costrun

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/seeds"
	"blindpost/shared/base/backoff"
	sk "blindpost/shared/client/skald"
)

var messages = flag.Int("messages", 600, "how many stored messages TestDeliveryUnderFaults has accepted, at least")

const (
	maxBurst = 40
	// settleTime is how long the relay has after the last fault. It covers a frame that a killed
	// process hides, and the longest pause between two probes.
	settleTime = 15 * time.Minute
	// maxFaultTime ends a run that makes no progress.
	maxFaultTime = 72 * time.Hour
)

// Every stored message that the relay accepts arrives once and in order, and none that it refuses.
// The seed decides bursts and faults, but not the order of goroutines.
func TestDeliveryUnderFaults(t *testing.T) {
	first := seeds.First(t)
	for seed := first; seed < first+seeds.Env("SEEDS", 1); seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			v := runDelivery(t, seed, *messages, false)
			t.Logf("%d accepted, %d refused, %d without a result when their app was closed", v.accepted, v.refused, v.unknown)
			if v.accepted < *messages {
				t.Errorf("only %d of %d messages were accepted", v.accepted, *messages)
			}
			if wrong := slices.Concat(v.lost, v.wrong); len(wrong) > 0 {
				t.Errorf("%d violations, first: %q", len(wrong), wrong[:min(len(wrong), 10)])
			}
			for _, kind := range slices.Sorted(maps.Keys(v.faults)) {
				t.Logf("%5d times %s", v.faults[kind], kind)
				if v.faults[kind] == 0 {
					t.Errorf("it never happened that %s", kind)
				}
			}
		})
	}
}

// The same faults lose messages of peers without acknowledgements, so the test above can see a loss.
func TestFaultsLoseMessagesWithoutAcks(t *testing.T) {
	v := runDelivery(t, seeds.First(t), 400, true)
	t.Logf("%d of %d messages are lost", len(v.lost), v.accepted)
	if len(v.lost) == 0 {
		t.Error("no message was lost without acknowledgements, want at least one")
	}
}

// verdict is the outcome of a run.
type verdict struct {
	accepted, refused, unknown int
	lost, wrong                []string
	faults                     map[string]int
}

// flow is the stored messages of one sender to one recipient. They are numbered from 0.
type flow struct {
	name     string
	submit   func(context.Context, sk.Payload) (*sk.Receipt, error)
	sendLive func(context.Context, sk.Payload) error

	// Guarded by delivery.mu.
	receipts []*sk.Receipt
	arrived  []int
}

// numbered is the body of a message.
type numbered struct{ Flow, N int }

// delivery is one run.
type delivery struct {
	t   *testing.T
	sim *simulation

	mu        sync.Mutex
	flows     []*flow
	peers     int
	cut       [2]int // connections that broke: of the agent, of the phones
	throttled int
	replays   int
	wrong     []string
}

// runDelivery sends under random faults until the relay has accepted the given number of messages. It then lets the
// relay recover, and checks what has arrived.
func runDelivery(t *testing.T, seed uint64, messages int, disableAcks bool) (v verdict) {
	synctest.Test(t, func(t *testing.T) {
		limits := []string{"BLINDPOST_MAILBOX_CAP=60"} // which a sleeping phone reaches
		if disableAcks {
			limits = []string{"BLINDPOST_MAILBOX_CAP=0", "BLINDPOST_MESSAGES_PER_MINUTE=0"} // only faults lose messages
		}
		s := openVariant(t, seed, maxAge, newQuotas(newAccount()), variant{env: limits})
		s.disableAcks = disableAcks
		d := &delivery{t: t, sim: s}
		h := s.newHousehold(0, d.peer)
		d.addFlows(h)

		faulty, endFaults := context.WithTimeout(t.Context(), maxFaultTime)
		defer endFaults()
		running, stop := context.WithCancel(t.Context())
		var senders, others sync.WaitGroup
		defer others.Wait()
		defer stop()
		others.Go(func() { s.injectFaults(faulty, seed, h) })
		for i, phone := range h.phones {
			others.Go(func() { d.openAndClose(running, faulty, rand.New(rand.NewPCG(seed, uint64(10+i))), phone) })
		}
		for i := range d.flows {
			senders.Go(func() { d.sendBursts(faulty, rand.New(rand.NewPCG(seed, uint64(20+i))), i) })
		}
		// A short run goes on until it has had each kind of fault, so that chance does not fail it.
		for faulty.Err() == nil {
			time.Sleep(time.Minute)
			v = d.check()
			if v.accepted >= messages && (disableAcks || !slices.Contains(slices.Collect(maps.Values(v.faults)), 0)) {
				endFaults()
			}
		}
		senders.Wait()
		time.Sleep(settleTime)
		faults := v.faults
		v = d.check()
		v.faults = faults
		if !disableAcks {
			d.wantEmptyMailboxes(h)
		}
		stop()
		h.end()
		time.Sleep(time.Minute)
		if dead := s.stack.Queues.Dead(s.stack.Ingress); len(dead) > 0 {
			t.Errorf("the ingress queue has %d dead letters, want none", len(dead))
		}
	})
	return v
}

func (d *delivery) addFlows(h *household) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, phone := range h.phones {
		key := phone.Identity().PublicKey()
		d.flows = append(d.flows, &flow{
			name:     fmt.Sprint("to phone ", i),
			submit:   func(ctx context.Context, p sk.Payload) (*sk.Receipt, error) { return h.agent.Submit(ctx, key, p) },
			sendLive: func(ctx context.Context, p sk.Payload) error { return h.agent.Send(ctx, key, p, true) },
		}, &flow{
			name:     fmt.Sprint("from phone ", i),
			submit:   func(ctx context.Context, p sk.Payload) (*sk.Receipt, error) { return phone.Submit(ctx, p) },
			sendLive: func(ctx context.Context, p sk.Payload) error { return phone.Send(ctx, p, true) },
		})
	}
}

// peer makes the event handler of the agent, and then those of the phones.
func (d *delivery) peer() func(context.Context, sk.Event) {
	role := min(d.peers, 1)
	d.peers++
	return func(_ context.Context, e sk.Event) {
		d.mu.Lock()
		defer d.mu.Unlock()
		switch e := e.(type) {
		case sk.Disconnected:
			if e.WasConnected && !e.Final {
				d.cut[role]++
			}
		case sk.Throttled:
			d.throttled++
		case sk.Dropped:
			d.replays++
			if !errors.Is(e.Err, sk.ErrReplay) {
				d.wrong = append(d.wrong, fmt.Sprint("a message was dropped: ", e.Err))
			}
		case sk.Message:
			var body numbered
			if err := json.Unmarshal(e.Payload.Body, &body); err != nil {
				d.t.Error(err)
			} else if f := d.flows[body.Flow]; !e.Live {
				f.arrived = append(f.arrived, body.N)
			}
		}
	}
}

// openAndClose runs a phone. Its app is closed now and then until faulty ends, and then stays open.
func (d *delivery) openAndClose(running, faulty context.Context, random *rand.Rand, phone *sk.Client) {
	for running.Err() == nil {
		ctx, closeApp := context.WithCancel(running)
		timer := time.AfterFunc(upTo(random, 30*time.Minute), func() {
			if faulty.Err() == nil {
				closeApp()
			}
		})
		err := phone.Run(ctx)
		timer.Stop()
		closeApp()
		if err != nil {
			d.t.Errorf("a phone ended: %v", err)
			return
		}
		_ = backoff.Sleep(faulty, upTo(random, 8*time.Minute))
	}
}

// sendBursts sends on one flow until ctx ends.
func (d *delivery) sendBursts(ctx context.Context, random *rand.Rand, index int) {
	f := d.flows[index]
	for n := 0; backoff.Sleep(ctx, upTo(random, time.Minute)) == nil; {
		var last *sk.Receipt
		for range 1 + random.IntN(maxBurst) {
			body, _ := json.Marshal(numbered{index, n}) // two numbers cannot fail
			p := sk.Payload{Kind: sk.KindInboxUpdate, Body: body}
			var err error
			if random.IntN(20) == 0 {
				// If a live message overtook a stored one, the recipient would drop that for its counter.
				if err = f.sendLive(ctx, p); errors.Is(err, sk.ErrNotConnected) {
					err = nil
				}
			}
			if err == nil {
				last, err = f.submit(ctx, p)
			}
			if err != nil {
				if ctx.Err() == nil {
					d.t.Errorf("flow %s failed to send a message: %v", f.name, err)
				}
				return
			}
			d.mu.Lock()
			f.receipts = append(f.receipts, last)
			d.mu.Unlock()
			n++
		}
		if random.IntN(3) > 0 { // else the next burst comes on top
			_ = last.Wait(ctx) // check reads the result
		}
	}
}

// check compares what has arrived with what the senders were told.
func (d *delivery) check() verdict {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := verdict{wrong: slices.Clone(d.wrong), faults: d.sim.faultCounts()}
	for _, f := range d.flows {
		v.addFlow(f, d.sim.disableAcks)
	}
	v.faults["the agent lost its connection"] = d.cut[0]
	v.faults["a phone lost its connection"] = d.cut[1]
	v.faults["a sender met the rate limit"] = d.throttled
	v.faults["a message came again"] = d.replays
	v.faults["a full mailbox refused a message"] = v.refused
	return v
}

// addFlow checks one flow. With trustWrites a message that was written counts as accepted, which is
// all that a sender without acknowledgements can go by.
func (v *verdict) addFlow(f *flow, trustWrites bool) {
	arrived := make(map[int]bool, len(f.arrived))
	for i, n := range f.arrived {
		arrived[n] = true
		if i > 0 && n <= f.arrived[i-1] {
			v.wrong = append(v.wrong, fmt.Sprintf("%s: %d came after %d", f.name, n, f.arrived[i-1]))
		}
	}
	for n, r := range f.receipts {
		select {
		case <-r.Done():
		default:
			v.wrong = append(v.wrong, fmt.Sprintf("%s: %d has no result", f.name, n))
			continue
		}
		err := r.Wait(context.Background())
		refusal, _ := errors.AsType[*sk.RelayError](err)
		switch {
		case err == nil || (trustWrites && errors.Is(err, sk.ErrUnconfirmed)):
			v.accepted++
			if !arrived[n] {
				v.lost = append(v.lost, fmt.Sprintf("%s: %d was accepted and has not come", f.name, n))
			}
		case refusal != nil && refusal.Code == sk.CodeQueueFull:
			v.refused++
			if arrived[n] {
				v.wrong = append(v.wrong, fmt.Sprintf("%s: %d was refused and has come", f.name, n))
			}
		case errors.Is(err, sk.ErrNotConnected):
			v.unknown++ // it may come, in its order
		default:
			v.wrong = append(v.wrong, fmt.Sprintf("%s: %d failed: %v", f.name, n, err))
		}
	}
}

// wantEmptyMailboxes checks that the acknowledgements have had their effect: new connections get nothing.
func (d *delivery) wantEmptyMailboxes(h *household) {
	replays := func() int {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.replays
	}
	before := replays()
	h.agent.Reconnect()
	for _, phone := range h.phones {
		phone.Reconnect()
	}
	time.Sleep(time.Minute)
	if !h.agent.Acknowledged() || slices.ContainsFunc(h.phones, func(c *sk.Client) bool { return !c.Acknowledged() }) {
		d.t.Error("a peer is not connected at the end")
	}
	if n := replays() - before; n > 0 {
		d.t.Errorf("%d messages that had arrived were still in a mailbox", n)
	}
}
