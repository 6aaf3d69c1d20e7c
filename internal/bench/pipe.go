package bench

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/wire/pipewire"
	"blindpost/shared/client/skald"
)

// pipeMessage is what one side of a pipe sends at a time.
const pipeMessage = 64 << 10

// senders is how many goroutines keep the pipes busy.
const senders = 4

// pipesPerNamespace is how many pipes a namespace may have.
const pipesPerNamespace = 8

// stream is one direction of a pipe, or of a proxy.
type stream struct {
	from, to *conn
	piece    []byte // what is sent again and again
	arrived  atomic.Uint64
}

// send sends until the connection ends.
func (s *stream) send() error {
	for {
		if err := s.from.write(s.piece); err != nil {
			return fmt.Errorf("pipe: %w", err)
		}
	}
}

// sendInTurn keeps some streams busy from one goroutine. With one goroutine each, 200 streams that
// never block would starve the live messages that this process measures.
func sendInTurn(streams []*stream) error {
	for {
		for _, s := range streams {
			if err := s.from.write(s.piece); err != nil {
				return fmt.Errorf("pipe: %w", err)
			}
			runtime.Gosched()
		}
	}
}

// take reads the stream and counts its bytes.
func (s *stream) take() error {
	buf := make([]byte, 64<<10)
	for {
		n, err := s.to.nc.Read(buf)
		s.arrived.Add(uint64(n))
		if err != nil {
			return fmt.Errorf("pipe: %w", err)
		}
		runtime.Gosched()
	}
}

// pipes benchmarks Skald pipes, which are byte streams that the relay copies between two connections.
// It measures the throughput of one pipe, that of a minimal TLS proxy for comparison, and the latency
// of other peers' live messages while many pipes are busy.
func (s *partRun) pipes() error {
	paired, err := s.pool.pairUpAll((s.cfg.Pipes + pipesPerNamespace - 1) / pipesPerNamespace)
	if err != nil {
		return err
	}
	one, err := s.pool.pipe(paired[0])
	if err != nil {
		return err
	}
	n, l, err := s.flow(one, s.name+"-rate")
	if err != nil {
		return err
	}
	s.out.pipe(l, n)
	bare, stop, err := s.pool.bareProxy()
	if err != nil {
		return err
	}
	defer stop()
	if n, l, err = s.flow(bare, s.name+"-proxy"); err != nil {
		return err
	}
	s.out[ProxyRate] = l.perSecond(n) / (1 << 20)
	return s.amongPipes(paired)
}

// pipe notes the rate and the processor time of n bytes through one pipe.
func (r Report) pipe(l lap, n uint64) {
	r[PipeRate] = l.perSecond(n) / (1 << 20)
	if l.cpu > 0 && n > 0 {
		r[PipeCPU] = float64(l.cpu.Microseconds()) / (float64(n) / (1 << 20))
	}
}

// flow measures the throughput of one stream, and then closes it.
func (s *partRun) flow(one *stream, what string) (uint64, lap, error) {
	done := make(chan struct{}, 2)
	for _, f := range []func() error{one.send, one.take} {
		s.pool.wg.Go(func() {
			_ = f() // ends when it is cut
			done <- struct{}{}
		})
	}
	defer func() {
		s.pool.drop(one.from)
		s.pool.drop(one.to)
		<-done
		<-done
	}()
	if err := s.pool.pause(s.cfg.Warmup); err != nil {
		return 0, lap{}, err
	}
	watch := start(s.relay, what, s.cfg.Measure)
	n, err := s.pool.count(s.cfg.Measure, one.arrived.Load)
	return n, watch.stop(), err
}

// amongPipes measures the latency of live messages beside busy pipes.
func (s *partRun) amongPipes(paired []*pairedAgent) error {
	live, err := openLive(s.pool, s.cfg.FewPairs, s.cfg.MessageBytes)
	if err != nil {
		return err
	}
	alone, err := live.latency(s.relay, s.name+"-alone", pipeOthers, 1, s.cfg.Warmup, s.cfg.Measure)
	if err != nil {
		return err
	}
	s.out[PipeAlone] = milliseconds(alone.quantile(0.99))
	streams := make([]*stream, s.cfg.Pipes)
	err = s.pool.each(s.cfg.Pipes, setupConcurrency, func(i int) (err error) {
		streams[i], err = s.pool.pipe(paired[i/pipesPerNamespace])
		return err
	})
	if err != nil {
		return err
	}
	for part := range slices.Chunk(streams, (len(streams)+senders-1)/senders) {
		s.pool.background(func() error { return sendInTurn(part) })
	}
	for _, one := range streams {
		s.pool.background(one.take)
	}
	total := func() (n uint64) {
		for _, one := range streams {
			n += one.arrived.Load()
		}
		return n
	}
	if err := s.pool.pause(s.cfg.Warmup); err != nil {
		return err
	}
	before := total()
	watch := startPart(s.relay)
	h, err := live.latency(s.relay, s.name+"-others", pipeOthers, 1, s.cfg.Warmup, s.cfg.Measure)
	if err != nil {
		return err
	}
	if total() == before { // a busy machine has held up all pipes
		if _, err := s.pool.count(s.cfg.Measure, total); err != nil {
			return err
		}
	}
	l := watch.stop()
	s.out[PipesRate] = l.perSecond(total()-before) / (1 << 20)
	s.out.latency(PipeOthers.P50, PipeOthers.P99, PipeOthers.Most, &h)
	return nil
}

// pipeOthers is how many live messages a second there are beside the pipes.
const pipeOthers = 500

// pipe opens a pipe from the agent of a pair to its client.
func (pool *connPool) pipe(h *pairedAgent) (*stream, error) {
	var id [pipewire.Size]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, err
	}
	s := &stream{}
	var err error
	if s.from, err = pool.connectPipe(h, h.agent, h.client, id[:]); err != nil {
		return nil, err
	}
	if s.to, err = pool.connectPipe(h, h.client, h.agent, id[:]); err != nil {
		return nil, err
	}
	s.piece = appendFrame(nil, ws.OpBinary, make([]byte, pipeMessage))
	return s, nil
}

func (pool *connPool) connectPipe(h *pairedAgent, self, peer *skald.Identity, id []byte) (*conn, error) {
	c, err := pool.dial(pipewire.Path)
	if err != nil {
		return nil, err
	}
	b, err := c.next()
	if err != nil {
		return nil, pool.rootCause(err)
	}
	challenge, err := pipewire.Decode[pipewire.Challenge](b)
	if err != nil {
		return nil, err
	}
	own := self.PublicKey()
	other := peer.PublicKey()
	ns := h.agent.Namespace()
	signature, err := self.SignPipe(challenge.Nonce, id)
	if err != nil {
		return nil, err
	}
	auth, err := pipewire.Encode(pipewire.Auth{
		ConnectionID: id, PublicKey: own[:], Dest: pipewire.Hash(other[:]), NamespaceID: ns[:], Signature: signature,
	})
	if err != nil {
		return nil, err
	}
	if err := c.write(appendFrame(nil, ws.OpBinary, auth)); err != nil {
		return nil, pool.rootCause(err)
	}
	c.setTimeout(0)
	return c, nil
}

// bareProxy is a proxy in this process that ends TLS on both sides and copies.
func (pool *connPool) bareProxy() (s *stream, stop func(), err error) {
	cert, roots, err := selfSigned()
	if err != nil {
		return nil, nil, err
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert}})
	if err != nil {
		return nil, nil, err
	}
	var copying sync.WaitGroup
	copying.Go(func() {
		from, err := l.Accept()
		if err != nil {
			return
		}
		defer from.Close()
		to, err := l.Accept()
		if err != nil {
			return
		}
		defer to.Close()
		_ = errors.Join(from.(*tls.Conn).HandshakeContext(pool.ctx), to.(*tls.Conn).HandshakeContext(pool.ctx))
		_, _ = io.Copy(to, from)
	})
	stop = func() {
		_ = l.Close()
		copying.Wait()
	}
	s = &stream{piece: make([]byte, pipeMessage)}
	for _, c := range []**conn{&s.from, &s.to} {
		nc, err := (&net.Dialer{}).DialContext(pool.ctx, "tcp", l.Addr().String())
		if err == nil {
			*c = &conn{nc: tls.Client(nc, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12})}
			err = pool.keep(*c)
		}
		if err != nil {
			stop()
			return nil, nil, err
		}
	}
	return s, stop, nil
}

// selfSigned makes a certificate for 127.0.0.1.
func selfSigned() (tls.Certificate, *x509.CertPool, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, roots, nil
}
