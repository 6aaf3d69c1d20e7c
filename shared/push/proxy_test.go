package push_test

import (
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"blindpost/shared/push"
)

// failureThrough posts to a service through a proxy, and returns the failure that a sender would report.
func failureThrough(t *testing.T, proxy, service string, roots *x509.CertPool) *push.Failure {
	t.Helper()
	proxyURL, err := url.Parse(proxy)
	if err != nil {
		t.Fatal(err)
	}
	client := push.NewClient(roots, nil, 0, time.Minute, 1)
	client.Transport.(*http.Transport).Proxy = http.ProxyURL(proxyURL)
	client = push.Spread(client)
	defer client.CloseIdleConnections()
	_, err = client.Post(service, "text/plain", strings.NewReader("wake"))
	if err == nil {
		t.Fatalf("Post through %s succeeded, want an error", proxy)
	}
	f, _ := errors.AsType[*push.Failure](push.Unanswered(t.Context(), "APNs", err))
	return f
}

func newServer(t *testing.T, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	t.Cleanup(s.Close)
	return s
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestFailuresOfTheProxy(t *testing.T) {
	start := func(h http.HandlerFunc) string {
		s := newServer(t, h)
		s.Start()
		return s.Listener.Addr().String()
	}
	answering := func(status int) string {
		return start(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
	}
	secure := newServer(t, hangUp)
	secure.StartTLS()
	down := newServer(t, hangUp)
	for _, tt := range []struct{ scheme, address, reason, advice string }{
		{"http", answering(401), "the relay's proxy answers HTTP status 401 Unauthorized", "password"},
		{"http", answering(403), "the relay's proxy answers HTTP status 403 Forbidden", "NO_PROXY"},
		{"http", answering(407), "the relay's proxy answers HTTP status 407 Proxy Authentication Required", "password"},
		{"http", answering(502), "the relay's proxy answers HTTP status 502 Bad Gateway", "can reach"},
		{"http", start(hangUp), "the relay's proxy has not opened the connection", "log"},
		{"https", secure.Listener.Addr().String(), "the certificate of the relay's proxy is not trusted", "root certificates"},
		{"http", down.Listener.Addr().String(), "the relay's proxy cannot be reached", "is running"},
		{"socks5", down.Listener.Addr().String(), "the relay's proxy cannot be reached", "is running"},
	} {
		down.Listener.Close()
		f := failureThrough(t, tt.scheme+"://ann:hunter2@"+tt.address, "https://push.test/3/device/abcd", nil)
		// Anything but the plain Unavailable would change how the push is retried.
		if want := (push.Failure{Cause: push.Unavailable, Provider: "APNs", Reason: tt.reason, Advice: f.Advice}); *f != want {
			t.Errorf("failure = %+v, want %+v", *f, want)
		}
		if !strings.Contains(f.Advice, tt.advice) || !strings.Contains(f.Advice, tt.address) || strings.Contains(f.Advice, "hunter2") {
			t.Errorf("%s: advice = %q, want %q, the address %s and no password", tt.reason, f.Advice, tt.advice, tt.address)
		}
	}
}

// In http://USER:1234/5678@HOST, what looks like the port is the start of the password.
func TestAnUnescapedProxyPasswordStaysSecret(t *testing.T) {
	proxy := newServer(t, hangUp)
	proxy.Start()
	_, port, _ := net.SplitHostPort(proxy.Listener.Addr().String())
	for _, separator := range []string{"/", "?", "#"} {
		f := failureThrough(t, proxy.URL+separator+"rest@proxy.test:3128", "https://push.test/", nil)
		if text := f.Error(); strings.Contains(text, port) || !strings.Contains(text, "percent-encoded") {
			t.Errorf("with %q in the password: failure = %q, want advice to encode it, and no %s", separator, text, port)
		}
	}
}

func TestAWorkingProxyIsNotBlamed(t *testing.T) {
	service := newServer(t, hangUp)
	service.StartTLS()
	proxy := newServer(t, func(w http.ResponseWriter, _ *http.Request) {
		far, err := net.Dial("tcp", service.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		near, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			io.Copy(far, near)
			far.Close()
		}()
		io.Copy(near, far)
		near.Close()
	})
	proxy.Start()
	trusted := x509.NewCertPool()
	trusted.AddCert(service.Certificate())
	for want, roots := range map[string]*x509.CertPool{"the connection broke": trusted, "its certificate is not trusted": x509.NewCertPool()} {
		if f := failureThrough(t, proxy.URL, service.URL, roots); f.Reason != want {
			t.Errorf("reason = %q, want %q", f.Reason, want)
		}
	}
}
