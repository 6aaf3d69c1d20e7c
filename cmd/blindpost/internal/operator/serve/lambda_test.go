//go:build !noaws

package serve

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/remote/callback"
	"blindpost/shared/settings/secret"
)

// lambdaAPI stands in for Lambda: it writes down what is invoked.
type lambdaAPI struct {
	mu    sync.Mutex
	calls []string // function and body
	ids   []string // connections
	more  chan struct{}
}

func (l *lambdaAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e struct {
		Body           string
		RequestContext struct{ ConnectionID string }
	}
	b, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(b, &e)
	l.mu.Lock()
	l.calls = append(l.calls, strings.Split(r.URL.Path, "/")[3]+" "+e.Body)
	l.ids = append(l.ids, e.RequestContext.ConnectionID)
	l.mu.Unlock()
	l.more <- struct{}{}
	_, _ = io.WriteString(w, `{"statusCode":200}`)
}

func (l *lambdaAPI) wait(t *testing.T) (what, id string) {
	t.Helper()
	select {
	case <-l.more:
	case <-time.After(20 * time.Second):
		t.Fatal("no function is invoked")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.calls[len(l.calls)-1], l.ids[len(l.ids)-1]
}

// The front as it is started: it makes its certificate and its secret, invokes the
// functions, takes their calls, and ends in good order.
func TestServeLambda(t *testing.T) {
	api := &lambdaAPI{more: make(chan struct{}, 100)}
	server := httptest.NewServer(api)
	defer server.Close()
	dir := filepath.Join(t.TempDir(), "data")
	listen, callbacks := port.Reserve(t), port.Reserve(t)
	trial := port.Reserve(t)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	log := &transcript.Log{}
	done := make(chan int, 1)
	go func() {
		done <- Run(ctx, cli.Env{Stdout: io.Discard, Stderr: log}, []string{
			"--lambda", server.URL, "--listen", listen, "--callback-listen", callbacks, "--data-dir", dir,
			"--metrics-listen", "off", "--shutdown-spread", "0s", "--lambda-message", "the-message", "--try-listen", trial,
		})
	}()
	secretFile := filepath.Join(dir, "callback-secret")
	tlsConfig := trust(t, filepath.Join(dir, certs.Folder, "localhost.crt"), done, log)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: tlsConfig}}
	defer client.CloseIdleConnections()

	_, port, _ := net.SplitHostPort(listen)
	ws := dialUntil(t, "wss://localhost:"+port+"/v1/ws", client)
	defer ws.CloseNow()
	what, id := api.wait(t)
	if what != "Connect " || id == "" {
		t.Fatalf("the front invoked %q, want Connect with a connection id", what)
	}
	if err := ws.Write(ctx, websocket.MessageBinary, []byte{0xff, 0}); err != nil {
		t.Fatal(err)
	}
	if what, _ = api.wait(t); what != "the-message /wA=" {
		t.Errorf("the front invoked %q, want the-message with the frame", what)
	}

	transport := callback.NewTransport()
	defer transport.CloseIdleConnections()
	shared := secret.New(secret.Options{Read: secret.File(secretFile), Long: true})
	c := callback.NewClient("http://"+callbacks, shared, transport)
	if _, err := c.Post(ctx, id, gateway.Message{Data: []byte{0, 0xfe}}); err != nil {
		t.Fatal(err)
	}
	if kind, data, err := ws.Read(ctx); err != nil || kind != websocket.MessageBinary || !bytes.Equal(data, []byte{0, 0xfe}) {
		t.Errorf("Read = %v %q, %v, want the binary message 00fe", kind, data, err)
	}
	res, err := http.Get("http://" + callbacks + "/@connections/" + id)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusForbidden {
		t.Errorf("a callback without the secret got the status %d, want 403", res.StatusCode)
	}
	http.DefaultClient.CloseIdleConnections()
	if err := dial.WantOK(ctx, "http://"+trial+"/app/", nil); err != nil {
		t.Errorf("GET /app/ at try-listen gave %v, want status 200", err)
	}

	cancel()
	go func() { _, _, _ = ws.Read(context.Background()) }() // answers the close
	if what, _ = api.wait(t); what != "Disconnect " {
		t.Errorf("the front invoked %q, want Disconnect", what)
	}
	if status := <-done; status != 0 {
		t.Errorf("serve exited with %d, want 0:\n%s", status, log.String())
	}
	current, err := shared.Current(context.Background())
	if err != nil || strings.Contains(log.String(), current) || !strings.Contains(log.String(), secretFile) {
		t.Errorf("%v; the log must name the file of the secret and not the secret:\n%s", err, log.String())
	}
	if info, err := os.Stat(secretFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("Stat of the secret's file = %v, %v, want mode 0600", info, err)
	}
}

// trust waits for a certificate in a file.
func trust(t *testing.T, name string, done <-chan int, log *transcript.Log) *tls.Config {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		roots := x509.NewCertPool()
		if pem, err := os.ReadFile(name); err == nil && roots.AppendCertsFromPEM(pem) {
			return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
		}
		if len(done) > 0 || time.Now().After(end) {
			t.Fatalf("no certificate:\n%s", log.String())
		}
	}
}

func dialUntil(t *testing.T, url string, client *http.Client) *websocket.Conn {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		ws, _, err := websocket.Dial(context.Background(), url, &websocket.DialOptions{HTTPClient: client})
		if err == nil {
			return ws
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// With a certificate by ACME for its own name the front needs no other for callbacks.
func TestCallbacksHaveTheCertificateByACME(t *testing.T) {
	dir := t.TempDir()
	cache := filepath.Join(dir, certs.Folder, "acme-127.0.0.1-1")
	if err := os.MkdirAll(cache, 0o700); err != nil {
		t.Fatal(err)
	}
	certPEM, keyPEM, err := certs.MakeSelfSigned([]string{"front.example"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(cache, "front.example"), slices.Concat(keyPEM, certPEM), 0o600); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	for url, encrypted := range map[string]bool{"https://Front.example:8443": true, "https://another.example": false} {
		v := with(t, "data-dir="+dir, "acme-domain=front.example", "acme-directory=https://127.0.0.1:1", "lambda=https://l.example", "callback-url="+url, "behind-proxy=10.0.0.0/8")
		log := textLog(&bytes.Buffer{})
		clients, err := openCertificates(t.Context(), v, log)
		if err != nil {
			t.Fatal(err)
		}
		plain, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l, _, err := callbackTLS(v, plain, clients.TLS, log)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(c, "hello")
				c.Close()
			}
		}()
		c, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{ServerName: "front.example", RootCAs: roots})
		if (err == nil) != encrypted {
			t.Errorf("the TLS handshake for %s gave %v; want success: %v", url, err, encrypted)
		}
		if err == nil {
			c.Close()
		}
		l.Close()
	}
}
