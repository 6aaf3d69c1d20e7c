package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/internal/util/trylisten"
	"blindpost/shared/gateway"
)

// Server is a WebSocket front. Make one with [New], give it its handler with
// Handle, then Serve (or mount it as an http.Handler), and end it with Shutdown.
type Server struct {
	// set once, before serving
	o       Options
	handler gateway.Handler
	http    *http.Server
	clock   func() time.Duration // since base
	base    time.Time            // times of connections are kept as durations since base, and are never 0

	// ctx is the context of handlers: it outlives the connections and ends only when
	// a shutdown runs out of time.
	ctx    context.Context
	cancel context.CancelFunc

	// safe for concurrent use
	conns           *registry
	silentProxy     sync.Once
	untrustedProxy  rate.Memory[struct{}] // limits the lines of warnOfUntrustedProxy
	cutDetector     cutDetector
	gate            *gate
	connLimiter     *connLimiter
	sendBudget      *sendBudget
	wheel           *wheel
	poller          poller
	suspendDetector suspendDetector
	keepAliveTimes  *keepAliveTimes
	pipes           *pipes
	notReadyCause   atomic.Value // the text of the last error of Options.Ready, or ""
}

var (
	_ gateway.Front = (*Server)(nil)
	_ http.Handler  = (*Server)(nil)
)

// maxHeaderBytes bounds a request header, to which net/http adds 4 KiB of grace.
const maxHeaderBytes = 16 << 10

// New makes a server. It starts nothing.
func New(o Options) (*Server, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Server{o: o, base: time.Now().Add(-time.Second), conns: newRegistry(), gate: newGate(o.MaxConns), keepAliveTimes: &keepAliveTimes{o.PingEvery, o.IdleAfter}}
	s.clock = func() time.Duration { return time.Since(s.base) }
	s.wheel = newWheel(s)
	s.pipes = newPipes(s)
	s.connLimiter = newConnLimiter(&s.o)
	s.sendBudget = newSendBudget(s)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: handshakeTimeout, // also bounds the TLS handshake
		ReadTimeout:       3 * handshakeTimeout,
		WriteTimeout:      3 * handshakeTimeout,
		IdleTimeout:       2 * proxyKeepAlive, // the connection limiter ends idle connections earlier
		BaseContext:       listenerContext,
		ConnContext:       s.connLimiter.connContext,
		ConnState:         s.connLimiter.connState,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          newHTTPLog(o.Logger),
		Protocols:         new(http.Protocols),

		DisableGeneralOptionsHandler: true, // it would answer "OPTIONS *" without our checks
	}
	// HTTP/2 has no upgrade, and the other requests here do not need it.
	s.http.Protocols.SetHTTP1(true)
	if o.TLS != nil {
		s.http.TLSConfig = o.TLS.Clone()
		s.http.TLSConfig.NextProtos = protocols(o.TLS.NextProtos)
		newHandshakes(s).limit(s.http.TLSConfig)
	}
	return s, nil
}

// protocols are those to offer in a TLS handshake: HTTP/1.1, and the configured ones except HTTP/2
// (the ACME challenge has its own protocol).
func protocols(configured []string) []string {
	offered := []string{"http/1.1"}
	for _, p := range configured {
		if p != "http/1.1" && p != "h2" {
			offered = append(offered, p)
		}
	}
	return offered
}

// Handle sets the handler. The caller must call it once, before the first request.
// It is separate from New because a handler usually needs the front first. While a
// handler of a connection runs, the server neither reads that connection nor answers
// its pings; clients in the field give up after 10 s.
func (s *Server) Handle(h gateway.Handler) {
	s.handler = h
}

// Serve accepts connections from l, with TLS if it is set, until Shutdown, the
// end of ctx, or an error of the listener; only the last is returned. The end of
// ctx only stops accepting: open connections live until Shutdown. Serve closes l.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	defer l.Close()
	counted := limitListener{l, s.connLimiter}
	var err error
	if _, isTrial := l.(*trylisten.Listener); s.o.TLS != nil && !isTrial {
		err = s.http.ServeTLS(corkListener{counted}, "", "")
	} else {
		err = s.http.Serve(counted)
	}
	if errors.Is(err, http.ErrServerClosed) || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("failed to serve: %w", err)
}

// now is the time since base.
func (s *Server) now() time.Duration { return s.clock() }

// at turns a duration since base into a time.
func (s *Server) at(d time.Duration) time.Time {
	return s.base.Add(d)
}
