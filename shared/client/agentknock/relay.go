package agentknock

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/util/retryafter"
	"blindpost/internal/wire/closenotice"
)

// Relay is the address of a relay and how to dial it. It must not change while in use.
type Relay struct {
	// URL is scheme and host: "wss://relay.example", or ws:// behind a proxy that terminates TLS.
	URL string
	// HTTP is the base of the HTTP endpoints; default is the same host.
	HTTP string
	// TLS is the configuration to verify the relay; nil is that of the system.
	TLS *tls.Config
	// DialContext, if set, makes the connections.
	DialContext func(ctx context.Context, network, addr string) (net.Conn, error)
	// Header is added to every request. Its User-Agent names the application as one HTTP product, such as "app/1.2",
	// and is sent as "app/1.2 agentknock/1.0.0". If it is not a valid product, only the library's product is sent.
	Header http.Header
	// Locate, if set, returns the URL of a WebSocket path.
	Locate func(path string) string
	// Inbox is how its devices handle what they receive.
	Inbox Inbox

	once sync.Once
	http *http.Client
}

func (r *Relay) client() *http.Client {
	r.once.Do(func() {
		r.http = &http.Client{Transport: &http.Transport{
			TLSClientConfig:   r.TLS.Clone(),
			DialContext:       r.DialContext,
			DisableKeepAlives: true, // no goroutines that outlive a call
		}, CheckRedirect: refuseRedirect}
	})
	return r.http
}

// refuseRedirect makes the HTTP client return a redirect instead of following it. A redirect could
// lead to a host that only we can reach, or away from TLS.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (r *Relay) header(token string) http.Header {
	h := r.Header.Clone()
	if h == nil {
		h = make(http.Header)
	}
	h.Set("User-Agent", userAgent(h.Get("User-Agent")))
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
	return h
}

// Refusal is an error response of the relay.
type Refusal struct {
	Status     int
	Code       string
	Text       string
	Retryable  bool
	RetryAfter time.Duration
	Header     http.Header
	Body       []byte
}

func (e *Refusal) Error() string {
	return fmt.Sprintf("the relay answers %d %s: %s", e.Status, e.Code, e.Text)
}

// Final reports whether a retry cannot help.
func (e *Refusal) Final() bool {
	switch e.Status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return false
	}
	return e.Status < 500
}

// newRefusal parses an error response. If the body is not an error of the protocol, Code is empty.
func newRefusal(resp *http.Response, body []byte) *Refusal {
	e := &Refusal{Status: resp.StatusCode, Header: resp.Header, Body: body}
	if m, err := members("the answer", body); err == nil {
		r := reader{members: m}
		e.Code = r.text("error", true)
		e.Text = r.text("message", true)
		if m["retryable"] != nil {
			e.Retryable = r.flag("retryable")
		}
		e.RetryAfter = r.milliseconds("retry_after_ms")
		if r.fault != "" {
			e.Code = ""
		}
	}
	if e.RetryAfter == 0 {
		e.RetryAfter, _ = retryafter.Parse(resp.Header, time.Now()) // without the header it stays 0
	}
	return e
}

// Options are the settings of a connection.
type Options struct {
	// Deaf makes the connection ignore pings.
	Deaf bool
	// OnFrame, if set, is called with every valid frame in order, by one goroutine, instead
	// of Next.
	OnFrame func(Frame)
	// CloseNotice asks Blindpost to name a final close code in a frame, so that [CodeOf] knows it
	// behind API Gateway too. A [Session] and a [Desk] always ask.
	CloseNotice bool
}

// Dial opens a WebSocket as a peer of that role. An upgrade that is refused is a
// *Refusal.
func (r *Relay) Dial(ctx context.Context, role Role, path, token string, o Options) (*Conn, error) {
	u := r.URL + path
	if r.Locate != nil {
		u = r.Locate(path)
	}
	header := r.header(token)
	if o.CloseNotice {
		header.Set(closenotice.Header, "1")
	}
	c := newConn(role, o, r.Inbox)
	ws, resp, err := websocket.Dial(ctx, u, &websocket.DialOptions{
		HTTPClient:     r.client(),
		HTTPHeader:     header,
		OnPingReceived: c.onPing,
	})
	if err != nil {
		if resp == nil || resp.StatusCode == http.StatusSwitchingProtocols {
			return nil, fmt.Errorf("failed to dial: %w", err)
		}
		body, _ := io.ReadAll(resp.Body) // coder/websocket has read it
		return nil, newRefusal(resp, body)
	}
	c.start(ws)
	return c, nil
}

// Call sends any HTTP request and returns the answer with its body read.
func (r *Relay) Call(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, []byte, error) {
	base := r.HTTP
	if base == "" {
		base = "http" + strings.TrimPrefix(r.URL, "ws")
	}
	req, err := http.NewRequestWithContext(ctx, method, base+path, body)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to make a request: %w", err)
	}
	req.Header = header
	resp, err := r.client().Do(req)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to call: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return nil, nil, fmt.Errorf("failed to read the answer: %w", err)
	}
	return resp, answer, nil
}

// Post calls an endpoint without a token; see [Device.Post].
func (r *Relay) Post(ctx context.Context, path string, in any) (map[string]json.RawMessage, error) {
	return r.post(ctx, path, "", in)
}

// post calls an endpoint with JSON and returns the members of its answer. A status other
// than 200 is a *Refusal.
func (r *Relay) post(ctx context.Context, path, token string, in any) (map[string]json.RawMessage, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("failed to encode: %w", err)
	}
	h := r.header(token)
	h.Set("Content-Type", "application/json")
	resp, answer, err := r.Call(ctx, http.MethodPost, path, h, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, newRefusal(resp, answer)
	}
	if kind := resp.Header.Get("Content-Type"); !strings.HasPrefix(kind, "application/json") {
		return nil, fmt.Errorf("the answer has the unexpected Content-Type %q", kind)
	}
	return members("the answer", answer)
}
