package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// clock is a clock that tests set.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

// newClock starts at a whole second, as the times in certificates do.
func newClock() *clock { return &clock{now: time.Now().Truncate(time.Second)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) add(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func textLog(out io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(out, nil)) }

// served returns the certificate that a configuration presents for a name.
func served(t *testing.T, c *tls.Config, name string) *x509.Certificate {
	t.Helper()
	cert, err := c.GetCertificate(&tls.ClientHelloInfo{ServerName: name})
	if err != nil {
		t.Fatal(err)
	}
	return cert.Leaf
}

func TestTLSSource(t *testing.T) {
	const proxy, files, domains = "behind-proxy=10.0.0.0/8", "tls-cert=c", "acme-domain=a.example.org"
	tests := []struct {
		lines []string
		want  config.TLSSource
	}{
		{nil, config.SelfSigned},
		{[]string{files}, config.FromFiles},
		{[]string{domains}, config.FromACME},
		{[]string{proxy}, config.NoTLS},
		{[]string{proxy, files}, config.FromFiles},
		{[]string{proxy, domains}, config.FromACME},
	}
	for _, tt := range tests {
		if got := config.TLSSourceOf(with(t, tt.lines...)); got != tt.want {
			t.Errorf("%q: source %d, want %d", tt.lines, got, tt.want)
		}
	}
	if c, err := Open(t.Context(), with(t, proxy), "h", time.Now, slog.New(slog.DiscardHandler)); err != nil || c.TLS != nil {
		t.Errorf("Open behind a proxy = %v, %v, want no TLS configuration", c, err)
	}
}

// A client that trusts the public copy reaches the relay by every name.
func TestSelfSignedServesEveryName(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "data")
	c, err := Open(t.Context(), with(t, "data-dir="+dir), "Box.Example.org.", time.Now, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	public, err := os.ReadFile(filepath.Join(dir, Folder, SelfSignedPublic))
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(public, []byte("PRIVATE")) {
		t.Fatal("the public copy holds the key")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(public)
	for _, name := range []string{"localhost", "127.0.0.1", "::1", "box.example.org"} {
		if err := handshake(t, c.TLS, &tls.Config{RootCAs: roots, ServerName: name, NextProtos: []string{"h2", "http/1.1"}}); err != nil {
			t.Errorf("the handshake for %s gave %v, want no error", name, err)
		}
	}
	if err := handshake(t, c.TLS, &tls.Config{RootCAs: roots, ServerName: "other.example.org"}); err == nil {
		t.Error("the certificate is good for any name")
	}
	if err := handshake(t, c.TLS, &tls.Config{RootCAs: roots, ServerName: "localhost", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}); err == nil {
		t.Error("a TLS 1.1 handshake succeeded, want an error")
	}
	for suite, fine := range map[uint16]bool{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: true, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: true,
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: false, tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: false,
	} {
		err := handshake(t, c.TLS, &tls.Config{RootCAs: roots, ServerName: "localhost", MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}})
		if (err == nil) != fine {
			t.Errorf("the handshake with %s gave %v; want success: %v", tls.CipherSuiteName(suite), err, fine)
		}
	}
	for name, want := range map[string]os.FileMode{selfSignedFile: 0o600, SelfSignedPublic: 0o644} {
		if info, err := os.Stat(filepath.Join(dir, Folder, name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s has mode %v (error %v), want %v", name, info.Mode(), err, want)
		}
	}
	if left, err := filepath.Glob(filepath.Join(dir, Folder, ".*")); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

// handshake lets a client shake hands with a server, and returns the client's error.
func handshake(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c, err := l.Accept()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		_, _ = c.Read(make([]byte, 1)) // shakes hands, then waits for the end
	}()
	raw, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	err = tls.Client(raw, client).Handshake()
	raw.Close()
	<-done
	return err
}

func TestSelfSignedIsKeptAndReplacedInTime(t *testing.T) {
	dir, c := t.TempDir(), newClock()
	open := func(names ...string) *x509.Certificate {
		t.Helper()
		s, err := NewSelfSigned(dir, names, c.Now, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return s.cert.Leaf
	}
	first := open("localhost")
	if !open("localhost").Equal(first) {
		t.Error("a restart made a new certificate")
	}
	c.add(selfSignedLife - selfSignedRenew)
	if !open("localhost").Equal(first) {
		t.Error("replaced 30 days before its end")
	}
	c.add(time.Second)
	second := open("localhost")
	if second.Equal(first) {
		t.Error("not replaced less than 30 days before its end")
	}
	if open("localhost", "new.example.org").Equal(second) {
		t.Error("not replaced although the name of the machine has changed")
	}
	third := open("localhost")
	c.add(-2 * selfSignedLife)
	if open("localhost").Equal(third) {
		t.Error("not replaced although it is not valid yet")
	}
}

func TestSelfSignedMendsItsFiles(t *testing.T) {
	dir := t.TempDir()
	log := slog.New(slog.DiscardHandler)
	open := func() *selfSigned {
		t.Helper()
		s, err := NewSelfSigned(dir, []string{"localhost"}, time.Now, log)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := open().cert.Leaf
	private, public := filepath.Join(dir, selfSignedFile), filepath.Join(dir, SelfSignedPublic)

	if err := os.Chmod(private, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(public); err != nil {
		t.Fatal(err)
	}
	if !open().cert.Leaf.Equal(first) {
		t.Error("a good certificate was replaced")
	}
	if info, err := os.Stat(private); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key has mode %v (error %v), want 0600", info.Mode(), err)
	}
	if _, err := os.Stat(public); err != nil {
		t.Error("the public copy was not made again")
	}

	for _, content := range []string{"", "garbage", "-----BEGIN CERTIFICATE-----\n"} {
		if err := os.WriteFile(private, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if open().cert.Leaf.Equal(first) {
			t.Errorf("with %q in the file the old certificate is there", content)
		}
		if _, err := tls.LoadX509KeyPair(private, private); err != nil {
			t.Errorf("loading the replaced file gave %v, want no error", err)
		}
	}
}

func TestSelfSignedIsReplacedWhileServing(t *testing.T) {
	dir, c := filepath.Join(t.TempDir(), "tls"), newClock()
	var log bytes.Buffer
	s, err := NewSelfSigned(dir, []string{"localhost"}, c.Now, textLog(&log))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{GetCertificate: s.GetCertificate}
	first := served(t, config, "")
	c.add(selfSignedLife - selfSignedRenew + time.Second)

	// As long as the folder is gone, the old one is served and the log is quiet.
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if !served(t, config, "").Equal(first) {
			t.Error("a certificate is served that was not kept")
		}
	}
	if n := strings.Count(log.String(), "level=ERROR"); n != 1 {
		t.Errorf("%d errors logged, want 1:\n%s", n, log.String())
	}

	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c.add(selfSignedRetry)
	second := served(t, config, "")
	if second.Equal(first) || !served(t, config, "").Equal(second) {
		t.Error("not replaced, or more than once")
	}
	again, err := NewSelfSigned(dir, []string{"localhost"}, c.Now, textLog(&log))
	if err != nil || !again.cert.Leaf.Equal(second) {
		t.Errorf("reopening gave the error %v, want no error and the renewed certificate", err)
	}
}

func TestLocalNames(t *testing.T) {
	loopback := []string{"localhost", "127.0.0.1", "::1"}
	tests := map[string][]string{
		"box": {"box"}, "Box.Example.ORG.": {"box.example.org"}, "10.0.0.1": {"10.0.0.1"},
		"": nil, "localhost": nil, "127.0.0.1": nil, "under_score": nil, "a b": nil, "-x": nil, "a..b": nil, "ü": nil,
		strings.Repeat("a", 64): nil, strings.Repeat("a.", 200): nil,
	}
	for hostname, extra := range tests {
		names := localNames(hostname)
		if !slices.Equal(names, append(slices.Clone(loopback), extra...)) {
			t.Errorf("localNames(%q) = %v, want the loopback names and %v", hostname, names, extra)
		}
		// The certificate fits its names for every host name.
		s, err := NewSelfSigned(t.TempDir(), names, time.Now, slog.New(slog.DiscardHandler))
		if err != nil || !s.fits(s.cert) {
			t.Errorf("%q: no certificate: %v", hostname, err)
		}
	}
}

func TestWriteFileLeavesTheOldOneOnError(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "f")
	if err := os.MkdirAll(filepath.Join(name, "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := writeFile(name, []byte("x"), 0o600); err == nil {
		t.Fatal("writeFile over a folder succeeded, want an error")
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Errorf("the folder has %v (error %v), want one entry", entries, err)
	}
}

// with reads settings without checking them against each other.
func with(t testing.TB, lines ...string) settings.Values {
	t.Helper()
	v := settings.For(settings.Binary, settings.Line)
	for _, line := range lines {
		name, text, _ := strings.Cut(line, "=")
		if err := v.Set("", settings.Line, name, text); err != nil {
			t.Fatal(err)
		}
	}
	return v
}
