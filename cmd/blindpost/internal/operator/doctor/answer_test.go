package doctor

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func answering(status int, location, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if location != "" {
			w.Header().Set("Location", location)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// lastAdvice is the advice of the failed check that has ended the examination.
func (d *diagnosis) lastAdvice() (advice string) {
	for _, c := range d.Checks {
		if c.Status == checkFailed {
			advice = c.Advice
		}
	}
	return advice
}

func TestDoctorBehindALogin(t *testing.T) {
	a := newTestAuthority(t)
	const moved = "Use the URL that it points to"
	for _, c := range []struct {
		status               int
		location, body, want string
	}{
		{401, "", "", loginAdvice},
		{401, "", `{"error":"unauthorized"}`, loginAdvice},
		{511, "", "", loginAdvice},
		{302, "https://portal.example/?rd=https%3A%2F%2Frelay.example%2Fv1%2Fws", "", loginAdvice},
		{302, "https://portal.example/?rd=https://relay.example/v1/ws", "", loginAdvice},
		{302, "https://accounts.example/o/start?state=1", "", loginAdvice},
		{303, "/users/sign_in", "", loginAdvice},
		{307, "/login/v1/ws", "", loginAdvice},
		{301, "https://sso.example/", "", loginAdvice},
		{403, "", "<title>Sign In</title>", loginAdvice},
		{200, "", strings.Repeat(" ", 20_000) + `<input type="password">`, loginAdvice},
		{403, "", "Forbidden", "may want a login"},
		{403, "", `{"error":"forbidden"}`, "may want a login"},
		{301, "https://new.example/v1/ws", "", moved},
		{302, "https://auth.example/relay/v1/ws", "", moved},
		{308, "https://new.example/", "", moved},
		{302, "https://new.example/", "", moved},
		{302, "https://new.example", "", moved},
		{307, "/v1/ws/", "", moved},
		{302, "https://sso.example/", "", loginAdvice},
		{302, "https://portal.example/?state=1", "", loginAdvice},
		{302, "/", "", loginAdvice},
	} {
		d := consult(t.Context(), t, "--relay", startServer(t, a.good(), answering(c.status, c.location, c.body)), "--ca", a.file)
		if got := d.lastAdvice(); d.status != 1 || !strings.Contains(got, c.want) {
			t.Errorf("after %d %s %.30q: status %d, advice %q; want 1 and %q", c.status, c.location, c.body, d.status, got, c.want)
		}
	}
}

func TestDoctorOnARedirectLoop(t *testing.T) {
	a := newTestAuthority(t)
	for _, c := range []struct {
		status         int
		origin, prefix string
	}{
		{301, "https://HOST", ""},
		{308, "https://HOST", "/auth"}, // looks like the path of a login page
		{302, "", ""},
	} {
		proxy := startServer(t, a.good(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answering(c.status, strings.Replace(c.origin, "HOST", r.Host, 1)+r.RequestURI, "")(w, r)
		}))
		d := consult(t.Context(), t, "--relay", proxy+c.prefix, "--ca", a.file)
		d.want("HTTP, WebSocket", afterWebSocket, "loop")
		if got := d.lastAdvice(); !strings.Contains(got, "loop") {
			t.Errorf("after the redirect %+v: advice %q, want it to name the loop", c, got)
		}
	}
}

func TestWhichRedirectsAreLoops(t *testing.T) {
	for location, want := range map[string]bool{
		"https://relay.example/v1/ws":      true,
		"https://Relay.Example:443/v1/ws":  true,
		"wss://relay.example/v1/ws":        true,
		"https://relay.example:8443/v1/ws": false,
		"http://relay.example/v1/ws":       false,
		"https://www.relay.example/v1/ws":  false,
		"/v1/ws/":                          false,
		"/v1/ws?login":                     false,
		"":                                 false,
	} {
		w := httptest.NewRecorder()
		answering(http.StatusMovedPermanently, location, "")(w, nil)
		resp := w.Result()
		resp.Request = httptest.NewRequest(http.MethodGet, "https://relay.example/v1/ws", nil)
		if got := readAnswer(resp).loops; got != want {
			t.Errorf("a redirect to %q is a loop: %t, want %t", location, got, want)
		}
	}
}

func TestDoctorOnALoginForTheHealthPage(t *testing.T) {
	a := newTestAuthority(t)
	consult(t.Context(), t, "--relay", startServer(t, a.good(), answering(401, "", "")), "--ca", a.file).
		want("HTTP, WebSocket", afterWebSocket, "/healthz answers 401", "asks for a login")
}

func TestDoctorWithoutAClientCertificate(t *testing.T) {
	a := newTestAuthority(t)
	for name, c := range map[string]struct {
		version uint16
		auth    tls.ClientAuthType
		handler http.Handler
		want    string
	}{
		"required in TLS 1.2":      {tls.VersionTLS12, tls.RequireAnyClientCert, nil, clientCertificateAdvice},
		"required in TLS 1.3":      {tls.VersionTLS13, tls.RequireAnyClientCert, nil, clientCertificateAdvice},
		"required by nginx":        {tls.VersionTLS13, tls.RequestClientCert, answering(400, "", "No required SSL certificate was sent"), clientCertificateAdvice},
		"required by a rule":       {tls.VersionTLS13, tls.RequestClientCert, answering(403, "", ""), clientCertificateAdvice},
		"optional, and no upgrade": {tls.VersionTLS13, tls.RequestClientCert, answering(426, "", `{"error":"upgrade_required"}`), "removed the WebSocket upgrade"},
		"optional, and no TLS":     {tls.VersionTLS13, tls.RequestClientCert, answering(403, "", `{"error":"tls_required"}`), "X-Forwarded-Proto"},
	} {
		config := a.good()
		config.MaxVersion = c.version
		config.ClientAuth = c.auth
		d := consult(t.Context(), t, "--relay", startServer(t, config, c.handler), "--ca", a.file)
		if got := d.lastAdvice(); d.status != 1 || !strings.Contains(got, c.want) {
			t.Errorf("%s: status %d, advice %q; want 1 and %q", name, d.status, got, c.want)
		}
	}
}

// A relay answers a PROXY header by hanging up if it has TLS, and else with a plain 400.
func TestDoctorSuspectsTheProxyProtocol(t *testing.T) {
	a := newTestAuthority(t)
	for _, relay := range []string{
		startListener(t, func(c net.Conn) { c.Close() }),
		startServer(t, a.good(), answering(400, "", "400 Bad Request")),
	} {
		if got := consult(t.Context(), t, "--relay", relay, "--ca", a.file).lastAdvice(); !strings.Contains(got, proxyProtocolAdvice) {
			t.Errorf("advice = %q, want %q", got, proxyProtocolAdvice)
		}
	}
}
