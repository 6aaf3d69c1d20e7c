//go:build unix

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/bench"
	"blindpost/shared/base/backoff"
)

// withClients starts a broker, connects n clients and calls do. It returns how much the server's usage has
// grown meanwhile.
func (p workspace) withClients(ctx context.Context, b broker, plain bool, n int, do func(*server, []net.Conn) error) (bench.Usage, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := p.start(ctx, b.command, plain)
	if err != nil {
		return bench.Usage{}, err
	}
	u, err := s.during(func() error {
		conns := make([]net.Conn, n)
		var g errgroup.Group
		g.SetLimit(64)
		for i := range conns {
			g.Go(func() (err error) {
				conns[i], err = b.dial(ctx, s.target, i)
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
		return do(s, conns)
	})
	return u, errors.Join(err, s.Stop())
}

// dial opens a connection that ends with ctx.
func (b broker) dial(ctx context.Context, t bench.Target, n int) (net.Conn, error) {
	raw, err := net.Dial("tcp", t.Addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	_ = raw.SetDeadline(time.Now().Add(time.Minute))
	c := raw
	if t.TLS != nil {
		c = tls.Client(raw, t.TLS)
	}
	return c, b.subscribe(c, n)
}

// idle measures the memory of idle connections.
func (b broker) idle(plain bool, key bench.Key) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		u, err := p.withClients(ctx, b, plain, sizes.Idle, func(*server, []net.Conn) error { return backoff.Sleep(ctx, 6*releaseDelay) })
		return bench.Report{key: float64(u.Resident) / float64(sizes.Idle)}, err
	}
}

// loadClient is a client under load.
type loadClient struct {
	net.Conn
	in *bufio.Reader
}

// work runs one pair's load until a deadline, waits for what is in flight, and returns the number
// of completed operations.
type work func(from, to loadClient, until time.Time) (int, error)

// bareTraffic measures the CPU time that a kind of bare program needs for the work of some pairs.
func bareTraffic(kind string, key bench.Key, pairs int, w work) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		r := bench.Report{}
		_, err := p.withClients(ctx, broker{bare(kind), forwarder.subscribe}, false, 2*pairs, func(s *server, conns []net.Conn) error {
			var done atomic.Int64
			at := func(n int) loadClient { return loadClient{conns[n], bufio.NewReaderSize(conns[n], 16<<10)} }
			u, err := s.during(func() error {
				var g errgroup.Group
				until := time.Now().Add(sizes.Measure)
				for n := 1; n < len(conns); n += 2 {
					g.Go(func() error {
						times, err := w(at(n-1), at(n), until)
						done.Add(int64(times))
						return err
					})
				}
				return g.Wait()
			})
			r[key] = float64(u.CPU.Microseconds()) / float64(done.Load())
			return err
		})
		return r, err
	}
}

// stream is one pair's live load. It keeps 64 messages in flight, and sends them 16 at a time.
func stream(from, to loadClient, until time.Time) (done int, _ error) {
	const batches, each = 4, 16
	message := frame(0, make([]byte, sizes.MessageBytes))
	batch := bytes.Repeat(message, each)
	for open := 0; ; open-- {
		for ; open < batches && time.Now().Before(until); open++ {
			if _, err := from.Write(batch); err != nil {
				return 0, err
			}
		}
		if open == 0 {
			return done, nil
		}
		for range each {
			if err := expect(to.in, message); err != nil {
				return 0, err
			}
			done++
		}
	}
}

// exchanges has the frames of Agentknock. Three messages are each acknowledged by the server and
// by their recipient. So the server reads six frames and writes nine.
func exchanges(client, device loadClient, until time.Time) (done int, err error) {
	message := frame(acknowledged, make([]byte, len(ack)+sizes.MessageBytes))
	turn := func(e loadClient, reads, writes [][]byte) {
		for _, f := range reads {
			if err == nil {
				err = expect(e.in, f)
			}
		}
		for _, f := range writes {
			if err == nil {
				_, err = e.Write(f)
			}
		}
	}
	for ; err == nil && time.Now().Before(until); done++ {
		turn(client, nil, [][]byte{message})
		turn(device, [][]byte{message}, [][]byte{ack, message})
		turn(client, [][]byte{ack, ack, message}, [][]byte{ack, message})
		turn(device, [][]byte{ack, ack, message}, [][]byte{ack})
		turn(client, [][]byte{ack, ack}, nil)
	}
	return done, err
}
