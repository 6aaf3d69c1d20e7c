package bench

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// exchangeClient is an Agentknock client that asks its device, and counts how long it takes until an
// exchange is over: request, response and completion are each stored by the relay, delivered, and
// acknowledged by their recipient.
type exchangeClient struct {
	run    *exchangeRun
	client *peer.Client
	conn   *peer.Conn
	began  atomic.Uint64
	ended  atomic.Uint64

	mu      sync.Mutex
	open    map[string]*openExchange
	latency histogram
}

// openExchange is an exchange that is not over.
type openExchange struct {
	step int
	due  time.Duration
}

// exchangeSteps are what a client gets in the course of an exchange, in this order.
var exchangeSteps = [...]struct{ frame, kind string }{
	{peer.Ack, peer.Request}, {peer.Receipt, peer.Request}, {peer.Message, peer.Response}, {peer.Ack, peer.Completion}, {peer.Receipt, peer.Completion},
}

func (k *exchangeClient) message(requestID, kind string) peer.Frame {
	return peer.Frame{Type: peer.Message, ClientID: k.client.ID, RequestID: requestID, Kind: kind, Payload: k.run.payload}
}

// begin starts an exchange. due is its scheduled start, relative to run.clock, from which latency is
// measured.
func (k *exchangeClient) begin(due time.Duration) error {
	id := peer.NewID(time.Now())
	k.mu.Lock()
	k.open[id] = &openExchange{due: due}
	k.mu.Unlock()
	k.began.Add(1)
	return k.conn.Send(k.run.pool.ctx, k.message(id, peer.Request))
}

// onFrame takes a frame. It is called by the reader of the connection.
func (k *exchangeClient) onFrame(f peer.Frame) {
	if err := k.take(f); err != nil {
		k.run.pool.fail(fmt.Errorf("asking client: %w", err))
	}
}

// take checks that f is the next step of its exchange, and replies to a response with an ack and the
// completion.
func (k *exchangeClient) take(f peer.Frame) error {
	k.mu.Lock()
	x := k.open[f.RequestID]
	if x == nil || f.Type != exchangeSteps[x.step].frame || f.Kind != exchangeSteps[x.step].kind || f.ClientID != k.client.ID {
		k.mu.Unlock()
		return fmt.Errorf("received an unexpected frame: %s", f)
	}
	x.step++
	over := x.step == len(exchangeSteps)
	if over {
		delete(k.open, f.RequestID)
		if from := k.run.recordFrom.Load(); int64(x.due) >= from {
			k.latency.add(time.Since(k.run.clock) - x.due)
		}
	}
	k.mu.Unlock()
	ctx := k.run.pool.ctx
	switch {
	case f.Type == peer.Message:
		if err := k.run.checkPayload(f.Payload); err != nil {
			return err
		}
		ack := f
		ack.Type = peer.Ack
		ack.Payload = nil
		if err := k.conn.Send(ctx, ack); err != nil {
			return err
		}
		return k.conn.Send(ctx, k.message(f.RequestID, peer.Completion))
	case over:
		k.ended.Add(1)
		if k.run.looping.Load() {
			return k.begin(time.Since(k.run.clock))
		}
	}
	return nil
}

// exchangeDevice is a device that answers everything at once.
type exchangeDevice struct {
	run    *exchangeRun
	device *peer.Device
	conn   *peer.Conn
	// These count received frames. They are equal when nothing is in flight.
	requests, acks, receipts, completions atomic.Uint64
}

func (a *exchangeDevice) onFrame(f peer.Frame) {
	if err := a.take(f); err != nil {
		a.run.pool.fail(fmt.Errorf("answering device: %w", err))
	}
}

func (a *exchangeDevice) take(f peer.Frame) error {
	switch f.Type {
	case peer.Message:
		if err := a.run.checkPayload(f.Payload); err != nil {
			return err
		}
		ack := peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind}
		if err := a.conn.Send(a.run.pool.ctx, ack); err != nil {
			return err
		}
		if f.Kind == peer.Completion {
			a.completions.Add(1)
			return nil
		}
		a.requests.Add(1)
		return a.conn.Send(a.run.pool.ctx, peer.Frame{
			Type: peer.Message, ClientID: f.ClientID, RequestID: f.RequestID, Kind: peer.Response, Payload: a.run.payload,
		})
	case peer.Ack:
		a.acks.Add(1)
	case peer.Receipt:
		a.receipts.Add(1)
	default:
		return fmt.Errorf("received an unexpected frame: %s", f)
	}
	return nil
}

// exchangeRun is the Agentknock benchmark's set of devices and clients. While looping is set, each
// finished exchange starts another. Latency is recorded only for exchanges that were due at or after
// recordFrom.
type exchangeRun struct {
	pool    *connPool
	payload json.RawMessage
	clock   time.Time

	devices []*exchangeDevice
	clients []*exchangeClient

	looping    atomic.Bool
	recordFrom atomic.Int64
}

// checkPayload returns an error if payload differs from the one that was sent.
func (r *exchangeRun) checkPayload(payload json.RawMessage) error {
	if string(payload) != string(r.payload) {
		return fmt.Errorf("a payload of %d bytes is not what was sent", len(payload))
	}
	return nil
}

func (r *exchangeRun) sum(number func(*exchangeClient) *atomic.Uint64) (n uint64) {
	for _, k := range r.clients {
		n += number(k).Load()
	}
	return n
}

func (r *exchangeRun) began() uint64 {
	return r.sum(func(k *exchangeClient) *atomic.Uint64 { return &k.began })
}
func (r *exchangeRun) ended() uint64 {
	return r.sum(func(k *exchangeClient) *atomic.Uint64 { return &k.ended })
}

// throughput measures exchanges per second, while each client has one open.
func (r *exchangeRun) throughput(relay Relay, what string, warmup, measure time.Duration) (n uint64, l lap, err error) {
	r.recordFrom.Store(int64(measureNothing))
	r.looping.Store(true)
	err = r.pool.each(len(r.clients), setupConcurrency, func(i int) error { return r.clients[i].begin(0) })
	if err == nil {
		err = r.pool.pause(warmup)
	}
	if err != nil {
		return 0, lap{}, err
	}
	watch := start(relay, what, measure)
	n, err = r.pool.count(measure, r.ended)
	l = watch.stop()
	r.looping.Store(false)
	if err != nil {
		return 0, lap{}, err
	}
	return n, l, r.settle()
}

// latency begins exchanges at a fixed mean rate: at random times that do not depend
// on the relay (a Poisson process), each of a random client.
func (r *exchangeRun) latency(relay Relay, what string, rate float64, warmup, measure time.Duration) (histogram, error) {
	at := time.Since(r.clock)
	from := at + warmup
	end := at + warmup + measure
	r.recordFrom.Store(int64(from))
	watch := start(relay, what, warmup+measure)
	var err error
	for at := range sendTimes(at, from, end, float64(time.Second)/rate) {
		if err != nil {
			break
		}
		if wait := at - time.Since(r.clock); wait > 0 {
			err = r.pool.pause(wait)
		}
		if err == nil {
			err = r.clients[rand.IntN(len(r.clients))].begin(at)
		}
	}
	if err == nil {
		err = r.settle()
	}
	watch.stop()
	var all histogram
	for _, k := range r.clients {
		k.mu.Lock()
		all.merge(&k.latency)
		k.latency = histogram{}
		k.mu.Unlock()
	}
	return all, r.pool.rootCause(err)
}

// settle waits until all exchanges are over, for their devices too.
func (r *exchangeRun) settle() error {
	return r.pool.settle(func() error {
		began := r.began()
		ended := r.ended()
		missing := began - ended
		if missing == 0 {
			missing = r.missingDeviceFrames(ended)
		}
		if missing == 0 && began == r.began() {
			return nil
		}
		return fmt.Errorf("%d of %d exchanges are not over", missing, began)
	})
}

// missingDeviceFrames is how many frames the devices lack after n exchanges.
func (r *exchangeRun) missingDeviceFrames(n uint64) (missing uint64) {
	var requests, acks, receipts, completions uint64
	for _, a := range r.devices {
		requests += a.requests.Load()
		acks += a.acks.Load()
		receipts += a.receipts.Load()
		completions += a.completions.Load()
	}
	for _, got := range []uint64{requests, acks, receipts, completions} {
		if got > n {
			return got - n // duplicates, which make settle time out
		}
		missing += n - got
	}
	return missing
}
