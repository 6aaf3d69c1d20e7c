package scenarios

import (
	"context"
	"encoding/base64"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"blindpost/shared/dialect/skald"
)

// faults are what a lossy proxy does to a frame of the client, each in percent.
type faults struct{ drop, refuse, repeat, late, cut int }

// lossyProxy is a proxy that speaks base64 text to clients, as API Gateway does. It reorders the
// frames of both directions, and drops, refuses and repeats those of the client.
type lossyProxy struct {
	w      *world
	faults atomic.Pointer[faults]
	// frames counts those of clients. refuseNext and loseNext count down the frames of a client that
	// are refused without and after being passed on.
	frames, refuseNext, loseNext atomic.Int64

	mu   sync.Mutex
	rand *rand.Rand

	conns chan net.Conn
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

func (w *world) lossyProxy(seed uint64) *lossyProxy {
	p := &lossyProxy{w: w, rand: rand.New(rand.NewPCG(seed, 1)), conns: make(chan net.Conn)}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.faults.Store(&faults{})
	p.tasks.Go(func() { _ = (&http.Server{Handler: p, ReadHeaderTimeout: time.Minute}).Serve(p) })
	w.T.Cleanup(func() {
		p.stop()
		p.tasks.Wait()
	})
	return p
}

func (p *lossyProxy) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (p *lossyProxy) Close() error   { return nil }
func (p *lossyProxy) Addr() net.Addr { return &net.TCPAddr{} }

func (p *lossyProxy) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// dialRelay reaches the relay as its trusted proxy does.
func (w *world) dialRelay(context.Context, string, string) (net.Conn, error) {
	if nc, ok := w.Listening().Dial("127.0.0.1"); ok {
		return nc, nil
	}
	return nil, net.ErrClosed
}

var overTLS = http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {"198.18.0.1"}}

func (p *lossyProxy) intN(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rand.IntN(n)
}

func (p *lossyProxy) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	p.tasks.Add(1)
	defer p.tasks.Done()
	relay, _, err := websocket.Dial(p.ctx, "ws://relay"+skald.Path, &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: p.w.dialRelay}}, HTTPHeader: overTLS})
	if err != nil {
		return
	}
	defer func() { _ = relay.CloseNow() }()
	client, err := websocket.Accept(rw, r, nil)
	if err != nil {
		return
	}
	defer func() { _ = client.CloseNow() }()
	relay.SetReadLimit(-1)
	client.SetReadLimit(-1)
	ctx, end := context.WithCancel(p.ctx)
	defer end()
	down := p.delayedWriter(ctx, client, websocket.MessageText)
	up := p.delayedWriter(ctx, relay, websocket.MessageBinary)
	p.tasks.Go(func() {
		defer time.AfterFunc(time.Second, end)
		for n := 0; ; n++ {
			_, data, err := relay.Read(ctx)
			if err != nil {
				return
			}
			delay := time.Duration(p.intN(5000)) * time.Microsecond
			if n < 2 { // Challenge and AuthOk
				delay = 0 // if a message overtook AuthOk, the client would only reconnect
			}
			down(base64.StdEncoding.AppendEncode(nil, data), delay+time.Duration(min(n, 2)))
		}
	})
	for {
		_, text, err := client.Read(ctx)
		if err != nil {
			break
		}
		data, _ := base64.StdEncoding.AppendDecode(nil, text)
		if !p.pass(data, up, down) {
			_ = client.CloseNow()
			break
		}
	}
	select { // what is under way still arrives, as from a queue
	case <-time.After(20 * time.Second):
	case <-ctx.Done():
	}
}

// pass applies a random fault to a frame of the client, and reports whether the connection goes on.
func (p *lossyProxy) pass(data []byte, up, down func([]byte, time.Duration)) bool {
	p.frames.Add(1)
	f := p.faults.Load()
	refusal := []byte(`{"message":"Internal server error"}`)
	happens := func(percent int) bool { return p.intN(100) < percent }
	delay := time.Duration(p.intN(5000)) * time.Microsecond
	switch {
	case p.refuseNext.Add(-1) >= 0 || happens(f.refuse):
		down(refusal, delay)
		return true
	case p.loseNext.Add(-1) >= 0:
		down(refusal, 0)
		delay += time.Millisecond
	case happens(f.drop):
		return true
	case happens(f.late):
		delay = time.Duration(p.intN(15_000)) * time.Millisecond
	}
	up(data, delay)
	if happens(f.repeat) {
		up(data, time.Duration(p.intN(15_000))*time.Millisecond)
	}
	return !happens(f.cut)
}

// delayedWriter returns a function that writes a message after a delay. One goroutine writes: a second one would
// wait for a lock, which stops the clock of the bubble.
func (p *lossyProxy) delayedWriter(ctx context.Context, to *websocket.Conn, kind websocket.MessageType) func([]byte, time.Duration) {
	due := make(chan []byte)
	p.tasks.Go(func() {
		for {
			select {
			case data := <-due:
				_ = to.Write(ctx, kind, data)
			case <-ctx.Done():
				return
			}
		}
	})
	return func(data []byte, delay time.Duration) {
		p.tasks.Go(func() {
			select {
			case <-time.After(delay):
			case <-ctx.Done():
			}
			select {
			case due <- data:
			case <-ctx.Done():
			}
		})
	}
}
