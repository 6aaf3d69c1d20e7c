//go:build others && linux

package deploytest

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
)

// newCloudFront serves the distributions of all stacks.
func (e *emulator) newCloudFront() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:   func(*httputil.ProxyRequest) {},
		Transport: cloudFront{e.http.Transport},
		ErrorLog:  log.New(io.Discard, "", 0),
	}
}

// cloudFront has ministack apply the deployed distribution to a request, and sends the result to the origin. ministack
// cannot do the latter for a WebSocket.
type cloudFront struct{ network http.RoundTripper }

func (c cloudFront) RoundTrip(viewer *http.Request) (*http.Response, error) {
	var body []byte
	if viewer.Body != nil {
		defer viewer.Body.Close()
		var err error
		if body, err = io.ReadAll(viewer.Body); err != nil {
			return nil, err
		}
	}
	decision, err := c.decide(viewer, body)
	if err != nil || decision.Header.Get("Content-Type") != "application/x-origin-request" {
		return decision, err // CloudFront or a function has refused
	}
	defer decision.Body.Close()
	var described struct {
		URL     string
		Headers map[string]string
	}
	if err := json.NewDecoder(decision.Body).Decode(&described); err != nil {
		return nil, err
	}
	origin, err := http.NewRequestWithContext(viewer.Context(), viewer.Method, described.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for name, value := range described.Headers {
		origin.Header.Set(name, value)
	}
	origin.Host = origin.Header.Get("Host")
	for _, name := range upgradeHeaders {
		origin.Header[name] = viewer.Header[name]
	}
	return c.network.RoundTrip(origin)
}

var upgradeHeaders = []string{"Connection", "Upgrade"}

// decide sends a request to ministack as plain HTTP, also if it is an upgrade.
func (c cloudFront) decide(viewer *http.Request, body []byte) (*http.Response, error) {
	plain, err := http.NewRequestWithContext(viewer.Context(), viewer.Method, "http://127.0.0.1:"+port+viewer.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	plain.Host = viewer.Host
	plain.Header = viewer.Header.Clone()
	plain.Header.Set("X-Forwarded-Proto", "https")
	for _, name := range upgradeHeaders {
		plain.Header.Del(name)
	}
	return c.network.RoundTrip(plain)
}
