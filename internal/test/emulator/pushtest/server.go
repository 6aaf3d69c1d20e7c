// Package pushtest has mocks of the push providers: APNs, and FCM with Google's token server.
// They speak the real protocols over TLS and HTTP/2, make the same checks, and record the requests.
// Faults can be injected into their answers.
package pushtest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Sent is a request for a push, as it came.
type Sent struct {
	Path   string
	Proto  string
	Header http.Header
	Body   []byte
	// Target is the token or installation id of the phone.
	Target string
	// Status is that of the answer.
	Status int
	At     time.Time
}

// Fault is what goes wrong with one answer.
type Fault struct {
	// Delay postpones the answer. If Until is set, the answer also waits until that is closed.
	Delay time.Duration
	Until <-chan struct{}
	// Status and Body are answered in place of the right answer, if Status is not 0.
	Status int
	Body   string
	Header map[string]string
	// After lets the push take place first, as when an answer is lost.
	After bool
	// Reset ends the stream in the middle of the answer; Cut ends the connection of it.
	Reset, Cut bool
	// GoAway announces the end of the connection after this answer.
	GoAway bool
}

// server is what the mocks share.
type server struct {
	http     *http.Server
	listener net.Listener
	roots    *x509.CertPool
	pem      []byte
	now      func() time.Time
	streams  int // of a connection, at a time; 0: 1,000, as at APNs

	mu    sync.Mutex
	sent  []Sent
	keep  bool
	fault func() Fault
	conns map[net.Conn]bool
	made  int
}

// start serves h on a free port of this machine, with a certificate of its own.
func (s *server) start(h http.Handler) error {
	if s.now == nil {
		s.now = time.Now
	}
	s.keep = true
	s.conns = map[net.Conn]bool{}
	certificate, err := s.certificate()
	if err != nil {
		return err
	}
	l := s.listener
	if l == nil {
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		s.listener = l
	}
	s.http = &http.Server{
		Handler: h, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}},
		HTTP2:     &http.HTTP2Config{MaxConcurrentStreams: cmp.Or(s.streams, 1000)},
		ConnState: func(c net.Conn, state http.ConnState) {
			s.mu.Lock()
			defer s.mu.Unlock()
			switch state {
			case http.StateNew:
				s.conns[c] = true
				s.made++
			case http.StateClosed, http.StateHijacked:
				delete(s.conns, c)
			default:
			}
		},
	}
	go func() { _ = s.http.ServeTLS(l, "", "") }()
	return nil
}

func (s *server) certificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "mock " + rand.Text()}, SerialNumber: big.NewInt(1), NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC), // a synctest bubble begins in 2000
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"localhost"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, err
	}
	s.roots = x509.NewCertPool()
	s.roots.AddCert(leaf)
	s.pem = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// URL is where the mock is.
func (s *server) URL() string { return "https://" + s.listener.Addr().String() }

// Roots are the certificate authorities that a sender must trust.
func (s *server) Roots() *x509.CertPool { return s.roots }

// PEM is the certificate of the mock.
func (s *server) PEM() []byte { return s.pem }

// Close ends the mock.
func (s *server) Close() {
	_ = s.http.Close()
	_ = s.listener.Close() // the server does not know it before ServeTLS has begun
}

// Inject calls f for each following request to choose its fault. nil stops the injection.
func (s *server) Inject(f func() Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Sent returns the pushes that came since it was called last.
func (s *server) Sent() []Sent {
	s.mu.Lock()
	defer s.mu.Unlock()
	got := s.sent
	s.sent = nil
	return got
}

// Forget makes the mock keep nothing of what it is sent, for measurements.
func (s *server) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keep = false
}

// Conns is how many connections were made.
func (s *server) Conns() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made
}

// CutAll resets all connections.
func (s *server) CutAll() {
	s.mu.Lock()
	conns := make([]net.Conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, c := range conns {
		if t, ok := c.(*tls.Conn); ok {
			if tcp, ok := t.NetConn().(*net.TCPConn); ok {
				_ = tcp.SetLinger(0)
			}
			_ = t.NetConn().Close()
		}
	}
}

// reply is an answer of a provider.
type reply struct {
	status int
	header map[string]string
	body   any
}

// answer applies the injected fault, if any. Unless the fault prevents it, answer calls right for the
// normal reply and the push's target, and records the push.
func (s *server) answer(w http.ResponseWriter, r *http.Request, right func() (reply, string)) {
	s.mu.Lock()
	var f Fault
	if s.fault != nil {
		f = s.fault()
	}
	s.mu.Unlock()
	if f.Delay > 0 {
		t := time.NewTimer(f.Delay)
		defer t.Stop()
		select {
		case <-t.C:
		case <-r.Context().Done():
			return
		}
	}
	if f.Until != nil {
		select {
		case <-f.Until:
		case <-r.Context().Done():
			return
		}
	}
	if f.Cut && !f.After {
		s.CutAll()
		return
	}
	if f.Reset && !f.After {
		panic(http.ErrAbortHandler)
	}
	if f.GoAway {
		w.Header().Set("Connection", "close") // the server of net/http makes a GOAWAY of it
	}
	if f.Status != 0 && !f.After {
		for name, value := range f.Header {
			w.Header().Set(name, value)
		}
		w.WriteHeader(f.Status)
		_, _ = io.WriteString(w, f.Body)
		return
	}
	a, target := right()
	s.record(r, target, a.status)
	switch {
	case f.Cut:
		s.CutAll()
		return
	case f.Reset:
		panic(http.ErrAbortHandler)
	}
	for name, value := range a.header {
		w.Header().Set(name, value)
	}
	if a.body != nil {
		w.Header().Set("Content-Type", "application/json; charset=UTF-8")
	}
	w.WriteHeader(a.status)
	if a.body != nil {
		_ = json.NewEncoder(w).Encode(a.body)
	}
}

type bodyKey struct{}

// record keeps a request.
func (s *server) record(r *http.Request, target string, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.keep {
		return
	}
	b, _ := r.Context().Value(bodyKey{}).([]byte)
	s.sent = append(s.sent, Sent{
		Path: r.URL.Path, Proto: r.Proto, Header: r.Header.Clone(), Body: slices.Clone(b), Target: target, Status: status, At: s.now(),
	})
}
