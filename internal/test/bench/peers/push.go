//go:build unix

package main

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"blindpost/internal/test/emulator/pushtest"
)

// pushService is a mock of APNs and of a Web Push service. It checks nothing, because it shares the processors with
// the relay.
type pushService struct {
	*httptest.Server
	count atomic.Int64
	// arrivals buffers the arrival times of pushes. Times are dropped while it is full.
	arrivals chan time.Time
}

func (p workspace) newPushService() (*pushService, error) {
	cert, err := tls.LoadX509KeyPair(p.pem, p.pem)
	if err != nil {
		return nil, err
	}
	s := &pushService{arrivals: make(chan time.Time, 16)}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case s.arrivals <- time.Now():
		default:
		}
		_, _ = io.Copy(io.Discard, r.Body) // the relay may have been killed
		s.count.Add(1)
		if strings.HasPrefix(r.URL.Path, "/push/") {
			w.WriteHeader(http.StatusCreated)
		}
	}))
	s.EnableHTTP2 = true
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.Config.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: 1000} // as at APNs
	s.Config.ErrorLog = log.New(io.Discard, "", 0)                 // the relay closes surplus connections, which would be logged
	s.StartTLS()
	return s, nil
}

// receives makes a relay send its pushes here.
func (s *pushService) receives(relay command) command {
	return func(p workspace, port string) ([]string, error) {
		args, errArgs := relay(p, port)
		key, _, errKey := pushtest.APNsKey()
		file := filepath.Join(p.dir, "apns.p8")
		return append(args,
			"--web-push-hosts", s.Listener.Addr().String(), "--push-apns-url", s.URL, "--push-apns-key-file", file,
			"--push-apns-key-id", "KEY1234567", "--push-apns-team-id", "TEAM123456", "--push-apns-topic", "org.example.app",
		), errors.Join(errArgs, errKey, os.WriteFile(file, []byte(key), 0o600))
	}
}
