package rig

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/gateway/server"
	"blindpost/shared/proof/history"
	relays "blindpost/shared/proof/rig"
	"blindpost/shared/relay"
	"blindpost/shared/standalone"
	"blindpost/shared/table/route"
)

// memory is the relay of the binary, with its front and its database file, in a bubble.
type memory struct {
	*weather
	t       *testing.T
	cfg     standalone.Config
	plant   Plant
	portion int
	down    atomic.Bool
	life    atomic.Pointer[life]
}

// life stands for one process.
type life struct {
	*pipes
	node *standalone.Node
	fuse atomic.Int64 // calls of the table until it is killed
}

// Memory starts a relay in the bubble of t.
func Memory(t *testing.T, p history.Plan, plant Plant) history.Relay {
	v := values(t, p)
	m := &memory{weather: newWeather(p), t: t, plant: plant, portion: portion(p)}
	m.cfg = standalone.Config{
		DataDir: relays.DataDir(t), Limits: standalone.LimitsFrom(v), Transport: server.TransportFrom(v),
		Aelos: standalone.Aelos{Secrets: secrets}, Now: m.now, Pusher: &m.provider,
	}
	m.start()
	t.Cleanup(func() { m.life.Load().kill() })
	return m
}

func (m *memory) start() {
	l, cfg := &life{pipes: newPipes()}, m.cfg
	var serving atomic.Bool
	var front gateway.Front
	cfg.WrapCore = func(o *relay.Options) {
		disk := gated{o.Table, func(_ context.Context, writes bool, call func() error) error {
			if writes && m.strikes(history.DiskSlow, 1) {
				time.Sleep(m.upTo(2 * time.Second))
			}
			if writes && serving.Load() && m.strikes(history.DiskFull, 1) {
				return syscall.ENOSPC
			}
			return call()
		}}
		o.Table = gated{route.New(o.Table, standalone.InMemory(), disk), func(_ context.Context, _ bool, call func() error) error {
			time.Sleep(m.upTo(2 * time.Millisecond)) // lets other handlers in between
			m.hiccup()
			if l.power.Err() != nil {
				return errKilled
			}
			if l.fuse.Add(-1) == 0 {
				l.pull()
			}
			return call()
		}}
		o.Front, o.DrainFrames = slowFront{o.Front, m.weather}, m.portion
		m.plant(o, func() *relay.Relay { return l.node.Relay })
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
	m.life.Store(l)
}

// interceptor is a planted front that also changes the events on their way to the core.
type interceptor interface {
	intercept(gateway.Handler) gateway.Handler
}

type slowFront struct {
	gateway.Front
	*weather
}

func (f slowFront) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	f.hiccup()
	return f.Front.Post(ctx, c, m)
}

// kill ends the process. What it still does while it is cleared away reaches neither a peer nor the file.
func (l *life) kill() {
	l.pull()
	_ = l.node.Database().Close(context.Background())
	l.shutDown(0)
}

func (l *life) shutDown(spread time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_ = l.node.Shutdown(ctx, spread) // the history shows whether that did harm
}

func (m *memory) Dial() (net.Conn, error) { return m.life.Load().Dial() }

func (m *memory) Suffer(s history.Step) {
	if s.Do != history.Kill && s.Do != history.Upgrade {
		m.weather.Suffer(s)
		return
	}
	if m.down.Swap(true) {
		return
	}
	defer m.down.Store(false)
	if l := m.life.Load(); s.Do == history.Upgrade {
		l.shutDown(s.For / 20)
		l.pull()
		_ = l.node.Database().Close(context.Background())
	} else {
		l.fuse.Store(int64(1 + s.N%20))
		select {
		case <-l.power.Done():
		case <-time.After(s.For):
		}
		l.kill()
	}
	time.Sleep(s.For / 10)
	m.start()
}

// pipes is a listener in memory. Its connections end when its plug is pulled.
type pipes struct {
	conns       chan net.Conn
	power, open context.Context
	pull, shut  func()
}

func newPipes() *pipes {
	l := &pipes{conns: make(chan net.Conn)}
	l.power, l.pull = context.WithCancel(context.Background())
	l.open, l.shut = context.WithCancel(l.power)
	return l
}

func (l *pipes) Dial() (net.Conn, error) {
	near, far := net.Pipe()
	context.AfterFunc(l.power, func() { far.Close() })
	select {
	case l.conns <- pipe{far, l}:
		return near, nil
	case <-l.open.Done():
		return nil, syscall.ECONNREFUSED
	}
}

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipes) Close() error { l.shut(); return nil }

func (l *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }

type pipe struct {
	net.Conn
	of *pipes
}

func (p pipe) RemoteAddr() net.Addr { return p.of.Addr() }

func (p pipe) Write(b []byte) (int, error) {
	if p.of.power.Err() != nil {
		return 0, errKilled
	}
	return p.Conn.Write(b)
}
