package serve

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/rig"
	"blindpost/shared/push"
	"blindpost/shared/push/gateway"
	"blindpost/shared/push/provider"
	"blindpost/shared/standalone"
	"blindpost/shared/table/mem"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func apnsFlags(keyFile string) []string {
	return []string{"--push-apns-key-file", keyFile, "--push-apns-key-id=KEY1234567", "--push-apns-team-id=TEAM123456", "--push-apns-topic=org.example.app"}
}

func newAPNsKey(t *testing.T) string {
	key, _, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// running is what a reload acts on.
type running struct {
	cfg    standalone.Config
	pushes provider.Providers
	tls    *tls.Config
}

// version is one content of a file, and what the case's inForce function returns once that content has been applied.
type version struct{ content, shows string }

// Every file that a reload reads goes through the same edits. What it says is in force
// afterwards, or else the old content is and the reload says so.
func TestReloadOfEveryFile(t *testing.T) {
	keyPair := func() version {
		c := rig.NewCertificate(t)
		return version{string(must(os.ReadFile(c.Cert))) + string(must(os.ReadFile(c.Key))), string(pem.EncodeToMemory(&pem.Block{Bytes: c.Pair.Certificate[0]}))}
	}
	google := must(pushtest.NewFCM(time.Now))
	defer google.Close()
	a, b, token := strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("t", 20)
	clients := func(home, boat string) string {
		return fmt.Sprintf("%shome %s1 5\n%sboat %s2 5\n", home, token, boat, token)
	}
	// A sender's credentials cannot be seen from outside: package provider tests that.
	sends := func(r running) string { return fmt.Sprint(r.pushes.Read(t.Context(), with(t))) }
	own := func(setting string, more ...string) func(string) []string {
		return func(file string) []string { return append([]string{"--" + setting, file}, more...) }
	}

	for _, c := range []struct {
		setting string
		args    func(file string) []string
		inForce func(running) string
		// versions are the first content, and then those that are applied.
		versions []version
		emptied  string // how an empty file shows; "" if it is refused
	}{
		{
			"config", own("config"),
			func(r running) string {
				l := r.cfg.Limits.Relay
				return fmt.Sprintf("%d {%s %s}", l.MailboxCap, l.Admission.ModeOf("aelos"), strings.Join(l.Admission.Admitted, ","))
			},
			[]version{
				{"mailbox-cap: 10\nadmission: list\nadmitted: aelos/a", "10 {list aelos/a}"},
				{"mailbox-cap: 20\nadmission: list\nadmitted: [aelos/a, aelos/b]", "20 {list aelos/a,aelos/b}"}, // raised
				{"mailbox-cap: 5\nadmission: list\nadmitted:\n#- aelos/a\n- aelos/b", "5 {list aelos/b}"},       // lowered
				{"# all is removed", "200 {open }"},
				{"admission: ask\nadmitted:\n#- aelos/b", "200 {ask }"},
			}, "",
		},
		{
			"aelos-secret-file", own("aelos-secret-file"),
			func(r running) string { return strings.Join(must(r.cfg.Aelos.Secrets(t.Context())), " ") },
			[]version{{a, a}, {a + "\n" + b, a + " " + b}, {"# " + a + "\n" + b, b}}, "",
		},
		{
			"push-gateway-clients-file",
			func(file string) []string {
				return own("push-gateway-clients-file", apnsFlags(writeFile(t, file+".p8", newAPNsKey(t)))...)(file)
			},
			func(r running) string {
				s := newGateway(r.cfg.GatewayClients)
				return fmt.Sprint(wake(s, token+"1") != http.StatusUnauthorized, wake(s, token+"2") != http.StatusUnauthorized)
			},
			[]version{{clients("", ""), "true true"}, {clients("", "# "), "true false"}, {clients("#", "#"), "false false"}, {clients("#", ""), "false true"}},
			"false false",
		},
		{
			"push-apns-key-file", func(file string) []string { return apnsFlags(file) }, sends,
			[]version{{newAPNsKey(t), "<nil>"}, {newAPNsKey(t), "<nil>"}}, "",
		},
		{
			"push-fcm-account-file", own("push-fcm-account-file"), sends,
			[]version{{google.Account(), "<nil>"}, {strings.ReplaceAll(google.Account(), "example-project", "other-project"), "<nil>"}}, "",
		},
		{
			"push-gateway-token-file", own("push-gateway-token-file", "--push-gateway=https://127.0.0.1:1"), sends,
			[]version{{a, "<nil>"}, {b, "<nil>"}}, "",
		},
		{
			"tls-cert", func(file string) []string { return []string{"--tls-cert", file, "--tls-key", file} },
			func(r running) string {
				return string(pem.EncodeToMemory(&pem.Block{Bytes: must(r.tls.GetCertificate(&tls.ClientHelloInfo{})).Certificate[0]}))
			},
			[]version{keyPair(), keyPair()}, "",
		},
	} {
		t.Run(c.setting, func(t *testing.T) {
			file := writeFile(t, filepath.Join(t.TempDir(), "file"), c.versions[0].content)
			args := append(c.args(file), "--behind-proxy=127.0.0.1")
			v := must(config.Parse(args, io.Discard))
			var logged bytes.Buffer
			log := textLog(&logged)
			certificates := must(openCertificates(t.Context(), v, log))
			r := running{cfg: standalone.Config{Limits: standalone.LimitsFrom(v)}, tls: certificates.TLS}
			// Package config tests which changes of a push credential a running relay takes.
			r.pushes = config.PushProviders(v, log)
			files := must(readFiles(t.Context(), v, r.pushes, &r.cfg, log))
			reloader := files.reloader(v, args, certificates, func(l standalone.Limits) { r.cfg.Limits = l }, log)

			shows := c.versions[0].shows
			reload := func(edit string, changed, failed bool) {
				t.Helper()
				logged.Reset()
				done := reloader.Reload(t.Context())
				if (len(done.Changed) > 0 || slices.Contains(done.Reread, c.setting)) != changed || (len(done.Failed) > 0) != failed || len(done.NeedRestart) > 0 {
					t.Errorf("%s: Reload = %+v, want changed %v, failed %v and no restart", edit, done, changed, failed)
				}
				if strings.Contains(logged.String(), "level=ERROR") != failed || strings.Contains(logged.String(), `msg="settings reloaded"`) == failed {
					t.Errorf("%s: the log is\n%s\nwant it to report a failure: %v", edit, &logged, failed)
				}
				if got := c.inForce(r); got != shows {
					t.Errorf("%s: in force is %.80q, want %.80q", edit, got, shows)
				}
			}
			reload("unchanged", false, false)
			for i, next := range c.versions[1:] {
				writeFile(t, file, next.content)
				shows = next.shows
				reload(fmt.Sprint("version ", i+1), true, false)
			}
			writeFile(t, file, "not what it should be")
			reload("damaged", false, true)
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			reload("removed", false, true)
			if err := os.Mkdir(file, 0o700); err != nil { // unreadable for root too
				t.Fatal(err)
			}
			reload("unreadable", false, true)
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			writeFile(t, file, "")
			if c.emptied != "" {
				shows = c.emptied
			}
			reload("emptied", c.emptied != "", c.emptied == "")
			writeFile(t, file, "\ufeff"+strings.ReplaceAll(c.versions[0].content, "\n", "\r\n"))
			shows = c.versions[0].shows
			reload("repaired on Windows", true, false)
		})
	}
}

type takesAll struct{}

func (takesAll) Send(context.Context, push.Notification) error { return nil }

func newGateway(clients func(context.Context) ([]string, error)) http.Handler {
	now := func() time.Time { return time.Unix(1e9, 0) }
	return gateway.NewServer(gateway.ServerOptions{
		Sender: takesAll{}, Clients: clients, Table: mem.New(now), Now: now, Log: slog.New(slog.DiscardHandler),
	})
}

func wake(s http.Handler, token string) (status int) {
	body := `{"platform":"ios","token":"` + strings.Repeat("ab", 32) + `","wake":{"app":"skald","namespace":"` + strings.Repeat("cd", 32) + `"}}`
	req, answer := httptest.NewRequest(http.MethodPost, gateway.Path, strings.NewReader(body)), httptest.NewRecorder()
	req.Header.Set("Authorization", "Bearer "+token)
	s.ServeHTTP(answer, req)
	return answer.Code
}

func TestReloadedGatewayQuotaHoldsAtOnce(t *testing.T) {
	token, file := strings.Repeat("t", 20), filepath.Join(t.TempDir(), "clients")
	writeFile(t, file, "")
	clients := must(gatewayClients(t.Context(), with(t, "push-gateway-clients-file="+file), slog.New(slog.DiscardHandler)))
	s := newGateway(clients.All)
	for _, step := range []struct{ quota, wakes int }{{2, 2}, {5, 3}, {1, 0}} {
		writeFile(t, file, fmt.Sprintf("home %s %d", token, step.quota))
		must(clients.Reload(t.Context()))
		wakes := 0
		for wakes < 10 && wake(s, token) < 300 {
			wakes++
		}
		if wakes != step.wakes {
			t.Errorf("%+v: got %d more wakes, want %d", step, wakes, step.wakes)
		}
	}
}
