//go:build aws

package singlefault

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/memnet"
	"blindpost/shared/push"
)

const pushServiceHost = "127.0.0.1"

// pushService is a mock of a browser's push service, which the functions reach over HTTP/2 in memory.
type pushService struct {
	ctx         context.Context
	certificate rig.Certificate
	faults      *injector

	// A service that is stalling takes requests and never answers. One that is refusing answers 503.
	stalling, refusing atomic.Bool
	requests, rings    atomic.Int64
}

// dialer gives each connection a server of its own, which therefore knows the process that a fault is to kill.
func (s *pushService) dialer(p *inprocess.Process) push.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		listener := memnet.Listen()
		server := &http.Server{
			Handler: s.handler(p), ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
			TLSConfig: &tls.Config{Certificates: []tls.Certificate{s.certificate.Pair}, MinVersion: tls.VersionTLS13},
		}
		go func() { _ = server.ServeTLS(listener, "", "") }()
		context.AfterFunc(s.ctx, func() { _ = server.Close() })
		return listener.Dial(ctx, network, address)
	}
}

func (s *pushService) handler(p *inprocess.Process) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return
		}
		time.Sleep(callTime)
		s.requests.Add(1)
		f := s.faults.pass(string(p.Function)+"-WebPush", serviceWebPush)
		err := f.apply(r.Context(), p, func() error { return s.accept(r.Context()) })
		switch {
		case f == losesAnswer:
			panic(http.ErrAbortHandler)
		case err != nil:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			w.WriteHeader(http.StatusCreated)
		}
	}
}

func (s *pushService) accept(ctx context.Context) error {
	if s.stalling.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	if s.refusing.Load() {
		return errInjected
	}
	s.rings.Add(1)
	return nil
}
