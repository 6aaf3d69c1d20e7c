package ask

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/webapp/browser"
)

func TestCodeIsShortOnlyForAnAppThatReadsIt(t *testing.T) {
	const gateway = "wss://a1.execute-api.eu-west-1.amazonaws.com/live"
	mux := http.NewServeMux()
	mux.Handle("/", browser.App(browser.AppOptions{}))
	mux.Handle("/aws/", http.StripPrefix("/aws", browser.App(browser.AppOptions{Relay: gateway})))
	mux.Handle("/moved/", http.RedirectHandler("/app/", http.StatusFound))
	mux.HandleFunc("/old/app/", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<meta name="relay" content="">`)
	})
	server := httptest.NewTLSServer(mux)
	defer server.Close()
	own := "ws" + strings.TrimPrefix(server.URL, "http")
	for _, c := range []struct{ app, relay, want string }{
		{"/app/", own + "/v1/ws", "/app/"},
		{"/app", own + "/v1/ws", "/app/"},
		{"/aws/app/", gateway, "/aws/app/"},
		{"/aws/app/", gateway + "?path=/v1/ws", ""},
		{"/app/", gateway, ""},
		{"/old/app/", own + "/old/v1/ws", ""},
		{"/moved/", own + "/v1/ws", ""},
		{"/missing/", own + "/v1/ws", ""},
	} {
		page, ok := readsShortLinks(t.Context(), cli.Env{}, server.URL+c.app, c.relay, statefile.Settings{Insecure: true})
		if ok != (c.want != "") || (ok && page != server.URL+c.want) {
			t.Errorf("readsShortLinks(%+v) = %q, %v, want the path %q", c, page, ok, c.want)
		}
	}
}

func TestWarningOfAnAddressThatMayChange(t *testing.T) {
	for relay, want := range map[string]string{
		"wss://relay.example/v1/ws":                                 "",
		"wss://192.0.2.1/v1/ws":                                     "static IP address",
		"wss://[2001:db8::1]:8443/v1/ws":                            "static IP address",
		"wss://some-random-words.trycloudflare.com/v1/ws":           "tunnel",
		"wss://ec2-192-0-2-1.eu-west-1.compute.amazonaws.com/v1/ws": "Elastic IP",
	} {
		got := strings.Join(pairingWarnings(relay, statefile.Settings{}), "\n")
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("pairingWarnings(%s) = %q, want %q", relay, got, want)
		}
	}
}
