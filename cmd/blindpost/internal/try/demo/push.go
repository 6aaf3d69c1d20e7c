package demo

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"blindpost/shared/push/fcm"
)

// mockFCM is a mock of Firebase Cloud Messaging that records the pushes it receives. The relay
// sends to it as it would to FCM, over TLS, with the key of a service account.
type mockFCM struct {
	url     string
	account fcm.Account
	http    *http.Server

	mu      sync.Mutex
	sent    []demoPush
	changed chan struct{} // closed and replaced at each push
}

// demoPush is a push as the mock received it.
type demoPush struct {
	to   string // a registration token or an installation id
	body []byte
}

const demoProject = "demo"

func startMockFCM(c *tls.Config) (*mockFCM, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("failed to listen: %w", err)
	}
	p := &mockFCM{url: "https://" + l.Addr().String(), changed: make(chan struct{})}
	if p.account, err = demoAccount(p.url + "/token"); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	c = c.Clone()
	c.NextProtos = []string{"h2", "http/1.1"}
	p.http = &http.Server{Handler: p, TLSConfig: c, ReadHeaderTimeout: 10 * time.Second, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	go func() { _ = p.http.ServeTLS(l, "", "") }()
	return p, nil
}

// demoAccount creates a service account from a key file in Google's format.
func demoAccount(tokenURL string) (fcm.Account, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return fcm.Account{}, fmt.Errorf("failed to create a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fcm.Account{}, fmt.Errorf("failed to create a key: %w", err)
	}
	text, err := json.Marshal(map[string]string{
		"type": "service_account", "project_id": demoProject, "client_email": "relay@demo.invalid", "private_key_id": "1",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "token_uri": tokenURL,
	})
	if err != nil {
		return fcm.Account{}, fmt.Errorf("failed to create a service account: %w", err)
	}
	return fcm.ReadAccount(string(text))
}

// stop shuts the mock down.
func (p *mockFCM) stop(ctx context.Context) error { return p.http.Shutdown(ctx) }

// accessToken is the OAuth token that the mock issues and accepts.
const accessToken = "access-token-of-the-demo"

// ServeHTTP serves the requests for Google's token server and FCM.
func (p *mockFCM) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var push struct {
		Message json.RawMessage `json:"message"`
	}
	var to struct{ Token, FID string }
	switch r.URL.Path {
	case "/token":
		answerDemo(w, map[string]any{"access_token": accessToken, "expires_in": 3600, "token_type": "Bearer"})
		return
	case "/v1/projects/" + demoProject + "/messages:send":
		body, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
		if err == nil && r.Header.Get("Authorization") == "Bearer "+accessToken &&
			json.Unmarshal(body, &push) == nil && json.Unmarshal(push.Message, &to) == nil {
			p.keep(demoPush{to: to.Token + to.FID, body: push.Message})
			answerDemo(w, map[string]any{"name": "projects/" + demoProject + "/messages/1"})
			return
		}
	}
	w.WriteHeader(http.StatusBadRequest)
}

func answerDemo(w http.ResponseWriter, v map[string]any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

func (p *mockFCM) keep(one demoPush) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = append(p.sent, one)
	close(p.changed)
	p.changed = make(chan struct{})
}

// wait waits for a number of pushes to a phone.
func (p *mockFCM) wait(ctx context.Context, phone string, n int) error {
	for {
		got, changed := p.to(phone)
		if len(got) >= n {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("only %d of %d pushes arrived", len(got), n)
		}
	}
}

// to returns the pushes to a phone, or to all phones for "", and a channel that is closed at the next push.
func (p *mockFCM) to(phone string) (bodies [][]byte, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sent {
		if strings.HasSuffix(s.to, phone) {
			bodies = append(bodies, s.body)
		}
	}
	return bodies, p.changed
}
