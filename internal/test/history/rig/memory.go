package rig

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/history"
	relays "blindpost/internal/test/rig"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/server"
	"blindpost/shared/relay"
	"blindpost/shared/standalone"
	"blindpost/shared/table/route"
)

// memory runs the standalone relay, with its real WebSocket server and database file, inside a
// testing/synctest bubble. Peers reach it through in-memory pipes.
type memory struct {
	*faultinjector.Injector
	t         *testing.T
	cfg       standalone.Config
	plant     Plant
	batchSize int
	down      atomic.Bool
	current   atomic.Pointer[instance]
}

// instance is one run of the relay between restarts. It represents a process.
type instance struct {
	*faultinjector.Pipes
	node           *standalone.Node
	callsUntilKill atomic.Int64 // calls of the table until it is killed
}

// Memory starts a relay in the bubble of t.
func Memory(t *testing.T, p history.Plan, plant Plant) history.Relay {
	v := values(t, p)
	m := &memory{Injector: faultinjector.New(p), t: t, plant: plant, batchSize: faultinjector.BatchSize(p)}
	m.cfg = standalone.Config{
		DataDir: relays.DataDir(t), Limits: standalone.LimitsFrom(v), Transport: server.TransportFrom(v),
		Aelos: standalone.Aelos{Secrets: secrets}, Now: m.Now, Pusher: &m.Provider,
	}
	m.start()
	t.Cleanup(func() { m.current.Load().kill() })
	return m
}

// start opens a new instance on the same data directory. Its table gets two wrappers: the inner one injects
// disk faults into durable writes, and the outer one injects delays and the crash into all calls.
func (m *memory) start() {
	l := &instance{Pipes: faultinjector.NewPipes()}
	cfg := m.cfg
	var serving atomic.Bool
	var front gateway.Front
	cfg.WrapCore = func(o *relay.Options) {
		disk := gated{o.Table, func(_ context.Context, writes bool, call func() error) error {
			if writes && m.ShouldInject(history.DiskSlow, 1) {
				time.Sleep(m.RandomDuration(2 * time.Second))
			}
			if writes && serving.Load() && m.ShouldInject(history.DiskFull, 1) {
				return syscall.ENOSPC
			}
			return call()
		}}
		o.Table = gated{route.New(o.Table, standalone.InMemory(), disk), func(_ context.Context, _ bool, call func() error) error {
			time.Sleep(m.RandomDuration(2 * time.Millisecond)) // lets other handlers in between
			m.MaybeStall()
			if l.Alive.Err() != nil {
				return errKilled
			}
			if l.callsUntilKill.Add(-1) == 0 {
				l.Crash()
			}
			return call()
		}}
		o.Front = slowFront{o.Front, m.Injector}
		o.DrainFrames = m.batchSize
		m.plant(o, func() *relay.Relay {
			if !serving.Load() {
				return nil
			}
			return l.node.Relay
		})
		front = o.Front
	}
	var err error
	if l.node, err = standalone.Open(cfg); err != nil {
		m.t.Fatalf("the relay does not start: %v", err)
	}
	if f, ok := front.(interceptor); ok {
		l.node.Server.Handle(f.intercept(l.node.Relay))
	}
	serving.Store(true)
	go l.node.Serve(context.Background(), l)
	m.current.Store(l)
}

// interceptor is a gateway with a deliberate bug that also alters the events on their way to the relay.
type interceptor interface {
	intercept(gateway.Handler) gateway.Handler
}

type slowFront struct {
	gateway.Front
	*faultinjector.Injector
}

func (f slowFront) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	f.MaybeStall()
	return f.Front.Post(ctx, c, m)
}

// kill simulates a crash. Nothing that the relay does during its cleanup reaches a peer or the database file.
func (l *instance) kill() {
	l.Crash()
	_ = l.node.Database().Close(context.Background())
	l.shutDown(0)
}

func (l *instance) shutDown(spread time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_ = l.node.Shutdown(ctx, spread) // the history shows whether that did harm
}

func (m *memory) Dial() (net.Conn, error) { return m.current.Load().Dial() }

// Suffer injects a fault. Upgrade restarts the relay gracefully. Kill crashes it at one of its next 20 table
// calls, or after s.For at the latest, and then restarts it.
func (m *memory) Suffer(s history.Step) {
	if s.Do != history.Kill && s.Do != history.Upgrade {
		m.Injector.Suffer(s)
		return
	}
	if m.down.Swap(true) {
		return
	}
	defer m.down.Store(false)
	if l := m.current.Load(); s.Do == history.Upgrade {
		l.shutDown(s.For / 20)
		l.Crash()
		_ = l.node.Database().Close(context.Background())
	} else {
		l.callsUntilKill.Store(int64(1 + s.N%20))
		select {
		case <-l.Alive.Done():
		case <-time.After(s.For):
		}
		l.kill()
	}
	time.Sleep(s.For / 10)
	m.start()
}
