// Package dial has what the commands that connect to a relay share: its default URL, trusted roots and a health probe.
package dial

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"blindpost/internal/util/pemfile"
)

// DefaultRelay is where `blindpost serve` listens by default.
const DefaultRelay = "wss://localhost:8443/v1/ws"

// IsLoopback reports whether a host is this computer.
func IsLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && a.IsLoopback())
}

// CertPool returns the system's roots together with the certificates in a file, or nil if file is empty.
func CertPool(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	roots, err := ReadRoots(file)
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	for _, c := range roots {
		pool.AddCert(c)
	}
	return pool, nil
}

// ReadRoots reads the certificates of --ca. It warns with the default logger of each that is
// intact but cannot be used.
func ReadRoots(file string) ([]*x509.Certificate, error) {
	f, err := pemfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("failed to read a certificate: %w", err)
	}
	roots, skipped, err := f.Roots()
	if err != nil {
		return nil, fmt.Errorf("failed to read a certificate: %w", err)
	}
	for _, why := range skipped {
		slog.Warn("a certificate is not trusted", "error", why)
	}
	return roots, nil
}

// CertNames lists the first few names that a certificate is valid for.
func CertNames(c *x509.Certificate) string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return c.Subject.String()
	}
	if len(names) > 4 {
		names = append(names[:4], "...")
	}
	return strings.Join(names, ", ")
}

// WantOK sends a GET request on a new connection, and returns the result of [CheckAnswer].
func WantOK(ctx context.Context, url string, c *tls.Config) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: c}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return CheckAnswer(resp)
}

// notReadyBody is what a relay's /readyz answers if its database takes no writes.
const notReadyBody = "not ready"

// CheckAnswer returns a [StatusError] unless the status of a probe's response is 200.
func CheckAnswer(resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, int64(len(notReadyBody))+1)) // the status says enough if the body is lost
	return StatusError{Code: resp.StatusCode, Status: resp.Status, saysNotReady: string(body) == notReadyBody}
}

// StatusError says that a server runs, and has answered a probe with another status than 200.
type StatusError struct {
	Code   int
	Status string

	saysNotReady bool
}

func (e StatusError) Error() string { return "it responded with " + e.Status }

// IsUnavailable reports whether a probe was answered with 503. Behind a proxy, use [IsNotReady].
func IsUnavailable(err error) bool {
	answer, ok := errors.AsType[StatusError](err)
	return ok && answer.Code == http.StatusServiceUnavailable
}

// IsNotReady reports whether the relay itself has answered that it is not ready. A proxy also answers 503, for example
// to a path that it does not forward.
func IsNotReady(err error) bool {
	answer, _ := errors.AsType[StatusError](err)
	return IsUnavailable(err) && answer.saysNotReady
}
