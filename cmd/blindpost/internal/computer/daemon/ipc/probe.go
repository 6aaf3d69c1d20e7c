package ipc

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// ProbeTimeout bounds a caller's own attempt to reach the relay.
const ProbeTimeout = 3 * time.Second

// HealthURL returns the address of a relay's health check.
func HealthURL(relay string) *url.URL {
	u, err := url.Parse(relay)
	if err != nil {
		return new(url.URL) // no request to it succeeds
	}
	return &url.URL{Scheme: strings.Replace(u.Scheme, "ws", "http", 1), Host: u.Host, Path: "/healthz"}
}

// Reaches reports whether this process gets an answer from the relay. It opens no WebSocket, so it displaces no
// connection. A refusal counts, because API Gateway has no health check, but a reverse proxy's 502 does not.
func (n Network) Reaches(ctx context.Context, settings statefile.Settings, timeout time.Duration) bool {
	trust, err := settings.TLS()
	if err != nil {
		return false
	}
	// The timeout is for the network. It starts after the root certificates are loaded, which is slow on a busy computer.
	transport := n.Transport(trust)
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, HealthURL(settings.Relay).String(), nil)
	if err != nil {
		return false
	}
	resp, err := OwnRelayFirst{settings.Relay, transport}.RoundTrip(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode < http.StatusInternalServerError
}
