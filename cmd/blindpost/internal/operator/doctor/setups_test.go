package doctor

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
)

func TestDoctorWithAdmissionControl(t *testing.T) {
	a := newTestAuthority(t)
	for _, mode := range []string{settings.AdmissionAsk, settings.AdmissionList} {
		r := startDoctorRelay(t, func(c *standalone.Config) {
			c.Transport.TLS, c.Limits.Relay.Admission.Modes = a.good(), core.ParseModes(mode)
		})
		d := consult(t.Context(), t, "--relay", r.addr, "--ca", a.file)
		d.want("", "silence")
		if !strings.Contains(d.out, "admission control is on") {
			t.Errorf("with admission %s, want the output to mention admission control, got %s", mode, d.out)
		}
		r.wantNothingKept(t)
	}
}

// wantNothingKept checks that a relay has no namespace, and nobody who waits for admission.
func (r *doctorRelay) wantNothingKept(t *testing.T) {
	t.Helper()
	err := r.node.Database().Scan(t.Context(), "", func(it table.Item) error {
		if strings.Contains(it.Key.Partition, "skald/") {
			t.Errorf("the table still has %v, want doctor to leave nothing", it.Key)
		}
		return nil
	})
	waiting, errWaiting := admin.New(admin.Options{Core: r.node.Relay}).Asking(t.Context())
	if err != nil || errWaiting != nil || len(waiting) > 0 {
		t.Errorf("%v wait for admission (errors %v, %v), want nobody", waiting, err, errWaiting)
	}
}

func TestDoctorLeavesNothingBehind(t *testing.T) {
	a := newTestAuthority(t)
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS = a.good() })
	consult(t.Context(), t, "--relay", r.addr, "--ca", a.file).want("", "")
	r.wantNothingKept(t)

	// Also after Ctrl-C during the long wait.
	d, err := newDoctor(doctorSettings{relay: r.addr, ca: a.file, timeout: time.Minute, silence: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	d.each = func(c check) {
		if c.Name == "round trip" {
			cancel()
		}
	}
	d.examine(ctx)
	r.wantNothingKept(t)
}

func TestDoctorSaysWhatItLeaves(t *testing.T) {
	a := newTestAuthority(t)
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS = a.good(); c.Limits.Relay.ConnectionsPerIP = 1 })
	d := consult(t.Context(), t, "--relay", r.addr, "--ca", a.file, "--quick")
	if last := d.Checks[len(d.Checks)-1]; d.status != 0 || last.Status != checkWarning || !strings.Contains(last.Advice, "admin forget skald/") {
		t.Errorf("doctor exited with %d and the last check %+v, want 0 and a warning that advises admin forget", d.status, last)
	}
}

func TestDoctorQuick(t *testing.T) {
	a := newTestAuthority(t)
	// A certificate for six days, shortly before it is renewed, is healthy too.
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS = a.issue("127.0.0.1", -100*time.Hour, 60*time.Hour) })
	consult(t.Context(), t, "https://"+r.addr+"/", "--ca", a.file, "--quick", "--silence", "1h").want("", "silence")
}

func TestDoctorUnderASubPath(t *testing.T) {
	a := newTestAuthority(t)
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TrustedProxies = trusting("127.0.0.1/32") })
	relay := &httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {
		p.SetURL(&url.URL{Scheme: "http", Host: r.addr})
		p.SetXForwarded()
	}}
	mux := http.NewServeMux()
	mux.Handle("/relay/", http.StripPrefix("/relay", relay))
	site := startServer(t, a.good(), mux)
	for _, form := range []string{"wss://" + site + "/relay/v1/ws", "https://" + site + "/relay/", site + "/relay"} {
		consult(t.Context(), t, "--relay", form, "--ca", a.file, "--quick").want("", "silence")
	}
	// The health page at the top counts only if there is none below the prefix.
	mux.Handle("/healthz", relay)
	mux.Handle("/only/v1/ws", http.StripPrefix("/only", relay))
	consult(t.Context(), t, "--relay", site+"/only", "--ca", a.file, "--quick").want("", "silence")
	mux.HandleFunc("/relay/healthz", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	consult(t.Context(), t, "--relay", site+"/relay", "--ca", a.file, "--quick").want("HTTP", "silence", "/relay/healthz answers 503")
}

// startForwardProxy tunnels relay.test:443, a name that only it knows, to an address.
func startForwardProxy(t *testing.T, c *tls.Config, to string) string {
	return startServer(t, c, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("ana:hunter2")):
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		case r.Method != http.MethodConnect || r.Host != "relay.test:443":
			w.WriteHeader(http.StatusForbidden)
			return
		}
		relay, err := net.Dial("tcp", to)
		if err != nil {
			t.Error(err)
			return
		}
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(client, "HTTP/1.1 200 Connection established\r\n\r\n")
		var both sync.WaitGroup
		both.Go(func() { _, _ = io.Copy(relay, client); relay.Close() })
		both.Go(func() { _, _ = io.Copy(client, relay); client.Close() })
		both.Wait()
	}))
}

func TestDoctorThroughAForwardProxy(t *testing.T) {
	a, other := newTestAuthority(t), newTestAuthority(t)
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS = a.issue("relay.test", -time.Hour, 1000*time.Hour) })
	plain := startForwardProxy(t, nil, r.addr)
	for _, c := range []struct{ variable, relay, said string }{
		{"HTTPS_PROXY=http://ana:hunter2@" + plain, "relay.test", ""},
		{"https_proxy=ana:hunter2@" + plain, "relay.test", ""},
		{"HTTPS_PROXY=https://ana:hunter2@" + startForwardProxy(t, a.good(), r.addr), "relay.test", ""},
		{"HTTPS_PROXY=https://ana:hunter2@" + startForwardProxy(t, other.good(), r.addr), "relay.test", "certificate"},
		{"HTTPS_PROXY=http://" + plain, "relay.test", "requires a user name and password"},
		{"HTTPS_PROXY=http://ana:hunter2@" + startServer(t, nil, answering(401, "", "")), "relay.test", "requires a user name and password"},
		{"HTTPS_PROXY=http://ana:hunter2@" + plain, "relay.test:8443", "does not allow this host or port"},
		{"HTTPS_PROXY=socks5://ana:hunter2@" + startListener(t, func(c net.Conn) { c.Close() }), "relay.test", "through the proxy"},
	} {
		d := consultWith(t.Context(), t, []string{c.variable}, "--relay", c.relay, "--ca", a.file, "--quick")
		if c.said == "" {
			d.want("", "name, silence")
		} else {
			d.want("TCP", "name, "+afterTCP, c.said)
		}
		if strings.Contains(d.out+d.errout, "hunter2") {
			t.Errorf("the password is printed: %s", d.out)
		}
	}
}

func TestWhichProxy(t *testing.T) {
	for _, c := range []struct{ environ, host, want string }{
		{"", "relay.test", "<nil>"},
		{"HTTPS_PROXY=proxy.test", "relay.test", "http://proxy.test:80"},
		{"HTTP_PROXY=proxy.test", "relay.test", "<nil>"},
		{"HTTPS_PROXY=proxy.test no_proxy=.test", "relay.test", "<nil>"},
		{"HTTPS_PROXY=proxy.test", "localhost:8443", "<nil>"},
		{"HTTPS_PROXY=ftp://ana:hunter2@proxy.test", "relay.test", "must be a URL"},
	} {
		got := "<nil>"
		if u, err := proxyFor(proxySettings(cli.Env{Environ: strings.Fields(c.environ)}), &url.URL{Scheme: "wss", Host: c.host}); err != nil {
			got = err.Error()
		} else if u != nil {
			got = u.String()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("the proxy for %+v is %s, want %q and no password", c, got, c.want)
		}
	}
}

func TestDoctorWithSettingsAlone(t *testing.T) {
	file := filepath.Join(t.TempDir(), "blindpost.yaml")
	if err := os.WriteFile(file, []byte("admission: ask\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := consult(t.Context(), t, "--config", file)
	if d.status != 0 || len(d.Checks) != 1 || !strings.Contains(d.Checks[0].Detail, "no provider is configured") {
		t.Errorf("doctor exited with %d, want 0 and one check that finds no provider: %s%s", d.status, d.out, d.errout)
	}
}
