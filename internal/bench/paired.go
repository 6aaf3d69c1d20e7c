package bench

import (
	"context"
	"fmt"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// Live measures the rate and the CPU time of live messages between some pairs, as [Run] does. The
// server is a broker, or a relay if b is nil. It fails unless every message arrives, in order.
func Live(ctx context.Context, cfg Config, server Relay, b *Broker, pairs int, keys LiveKeys) (Report, error) {
	pool := newConnPool(ctx, server.Target())
	defer pool.end()
	open := openLive
	if b != nil {
		open = b.openLive
	}
	r, err := open(pool, pairs, cfg.MessageBytes)
	if err != nil {
		return nil, err
	}
	n, l, err := r.throughput(server, "live", cfg.Warmup, cfg.Measure)
	if err != nil {
		return nil, err
	}
	out := Report{keys.Rate: l.perSecond(n)}
	out.cpuPer(keys.CPU, l, n)
	return out, nil
}

// durableWarmup is how many messages each sender stores before the measurement.
const durableWarmup = 2

// durableRun is a number of senders whose recipients are offline.
type durableRun struct {
	// store sends the next message of a sender and waits until it is acknowledged as durable.
	store func(sender int) error
	// check connects the recipients, which must get all that was stored, in order.
	check func() error
}

// Pusher is a relay whose pushes can be observed.
type Pusher interface {
	// AwaitPushes returns when the relay has sent so many since its start.
	AwaitPushes(ctx context.Context, count int) error
}

// Durable measures [StoredRate] and [StoredCPU] with senders that each wait for the acknowledgement
// of one message before they send the next. It sends a fixed number, so that servers of different
// speed end with the same amount of data. The server is a broker, or a relay if b is nil.
func Durable(ctx context.Context, cfg Config, server Relay, b *Broker, perSender int) (Report, error) {
	pool := newConnPool(ctx, server.Target())
	defer pool.end()
	open := openDurable
	if b != nil {
		open = b.openDurable
	}
	r, err := open(pool, cfg.Senders, cfg.MessageBytes)
	if err != nil {
		return nil, err
	}
	send := func(messages int) error {
		return pool.each(cfg.Senders, cfg.Senders, func(i int) error {
			for range messages {
				if err := r.store(i); err != nil {
					return fmt.Errorf("failed to store a message: %w", err)
				}
			}
			return nil
		})
	}
	if err := send(durableWarmup); err != nil {
		return nil, err
	}
	if err := awaitPushes(ctx, server, cfg.Senders*durableWarmup); err != nil {
		return nil, err
	}
	watch := startPart(server)
	if err := send(perSender); err != nil {
		return nil, err
	}
	l := watch.stop()
	n := uint64(cfg.Senders * perSender)
	out := Report{StoredRate: l.perSecond(n)}
	if err := awaitPushes(ctx, server, cfg.Senders*(durableWarmup+perSender)); err != nil {
		return nil, err
	}
	out.cpuPer(StoredCPU, watch.stop(), n) // the sender does not wait for a push, but the relay pays for it
	return out, r.check()
}

func awaitPushes(ctx context.Context, server Relay, count int) error {
	if p, ok := server.(Pusher); ok {
		return p.AwaitPushes(ctx, count)
	}
	return nil
}

// openDurable connects n agents with acknowledged delivery.
func openDurable(pool *connPool, n, size int) (durableRun, error) {
	r, err := openStored(pool, n, size)
	if err != nil {
		return durableRun{}, err
	}
	err = pool.each(n, setupConcurrency, func(i int) (err error) {
		b := r.boxes[i]
		pool.leave(b.agentConn)
		b.agentConn, err = pool.connect(offerAcks(skald.AgentAuth(b.agent)))
		return err
	})
	return durableRun{
		store: func(i int) error { return r.boxes[i].storeAcknowledged() },
		check: func() error {
			return pool.each(n, setupConcurrency, func(i int) error {
				_, err := r.drainOne(r.boxes[i])
				return err
			})
		},
	}, err
}

func offerAcks(auth skald.AuthFunc) skald.AuthFunc {
	return func(nonce []byte) (*skaldpb.RelayFrame, error) {
		f, err := auth(nonce)
		if err == nil {
			f.GetAuth().Acks = true
		}
		return f, err
	}
}

// storeAcknowledged sends one message in an envelope and waits for its result.
func (b *mailbox) storeAcknowledged() error {
	b.template.append(nil, 0) // numbers the frame
	m, err := decode(b.template.frame)
	if err != nil {
		return err
	}
	id := b.template.seq
	b.agentConn.setTimeout(callTime)
	envelope := &skaldpb.Envelope{Number: id, Stream: 1, Entries: []*skaldpb.Entry{{Frame: m, Id: id}}}
	if err := b.agentConn.send(&skaldpb.RelayFrame{Envelope: envelope}); err != nil {
		return err
	}
	f, err := b.agentConn.await("Results", func(f *skaldpb.RelayFrame) bool { return f.GetResults().GetEnvelope() == id })
	if err != nil {
		return err
	}
	if r := f.GetResults().GetResults(); len(r) != 1 || r[0].GetAnswer() != nil || r[0].GetRetry() {
		return fmt.Errorf("the relay has not accepted message %d: %v", id, r)
	}
	b.stored.Add(1)
	return nil
}
