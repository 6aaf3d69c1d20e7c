package serve

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/port"
)

// TestHealth asks a relay whether it is ready, with TLS and behind a proxy, and a port where
// nothing listens.
func TestHealth(t *testing.T) {
	for name, more := range map[string][]string{"self-signed": nil, "behind a proxy": {"--behind-proxy", "192.0.2.0/24"}} {
		t.Run(name, func(t *testing.T) {
			args := append([]string{"--listen", port.Reserve(t), "--metrics-listen", "off", "--data-dir", t.TempDir(), "--shutdown-spread", "0s"}, more...)
			var out bytes.Buffer
			if status := RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, args); status != 1 || !strings.Contains(out.String(), "is not ready: ") {
				t.Errorf("health without a relay = %d, %q, want 1 and not ready", status, &out)
			}
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan int, 1)
			go func() { ended <- Run(ctx, cli.Env{Stdout: io.Discard, Stderr: io.Discard}, args) }()
			status := 1
			for end := time.Now().Add(10 * time.Second); status != 0 && time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
				out.Reset()
				status = RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, args)
			}
			if status != 0 || out.String() != "ready\n" {
				t.Errorf("health with a running relay = %d, %q, want 0 and ready", status, &out)
			}
			out.Reset()
			status = RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, append(args, "--json"))
			if got := strings.Join(strings.Fields(out.String()), " "); status != 0 || got != `{ "ready": true, "warnings": [] }` {
				t.Errorf("health --json = %d, %s, want 0 and ready without warnings", status, got)
			}
			stop()
			if status := <-ended; status != 0 {
				t.Errorf("serve exited with %d, want 0", status)
			}
		})
	}
}

func TestHealthWarnsOfEveryDomain(t *testing.T) {
	const day = 24 * time.Hour
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	lives := map[string][2]time.Duration{"short.example": {4 * day, 2 * day}, "late.example": {85 * day, 5 * day}, "well.example": {day, 89 * day}}
	relay := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	relay.Config.ErrorLog = log.New(io.Discard, "", 0)
	relay.TLS = &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		life, ok := lives[hello.ServerName]
		if !ok {
			return nil, errors.New("no certificate")
		}
		c := &x509.Certificate{NotBefore: time.Now().Add(-life[0]), NotAfter: time.Now().Add(life[1])}
		der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
	}}
	relay.StartTLS()
	defer relay.Close()
	var out, warnings bytes.Buffer
	status := RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &warnings}, []string{
		"--listen", relay.Listener.Addr().String(), "--acme-directory", "https://127.0.0.1:1",
		"--acme-domain", "short.example,late.example,none.example,well.example",
	})
	got := warnings.String()
	if status != 0 || out.String() != "ready\n" || strings.Count(got, "\n") != 2 ||
		!strings.Contains(got, "late.example: the certificate expires soon") || !strings.Contains(got, "none.example: it is not served") {
		t.Errorf("health = %d, %q, want success with warnings about late.example and none.example, got:\n%s", status, &out, got)
	}
}
