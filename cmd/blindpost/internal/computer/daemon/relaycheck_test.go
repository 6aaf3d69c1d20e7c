package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestTheCertificateIsCheckedOnlyOnADirectConnection(t *testing.T) {
	const relay = `"relay":"wss://relay.example/v1/ws"`
	for _, c := range []struct {
		name, conf, variable string
		want                 bool
	}{
		{"direct", relay, "", true},
		{"exempt from the proxy", relay, "HTTP_PROXY=http://127.0.0.1:1", true},
		{"the caller's proxy", relay, "HTTPS_PROXY=http://127.0.0.1:1", false},
		{"the background process's proxy", relay + `,"proxy":"127.0.0.1:1"`, "", false},
		{"insecure", relay + `,"insecure":true`, "", false},
		{"without TLS", `"relay":"ws://localhost:21843/v1/ws"`, "", false},
	} {
		home := t.TempDir()
		state := filepath.Join(home, "ask.json")
		if err := os.WriteFile(state+".conf", []byte("{"+c.conf+"}"), 0o600); err != nil {
			t.Fatal(err)
		}
		client := NewClient(state, cli.Env{Environ: []string{"XDG_CONFIG_HOME=" + home, c.variable}})
		if _, _, got := client.directTLS(); got != c.want {
			t.Errorf("%s: directTLS = %t, want %t", c.name, got, c.want)
		}
	}
}

func TestReadinessURL(t *testing.T) {
	for relay, want := range map[string]string{
		"wss://relay.example:8443/v1/ws":                      "https://relay.example:8443/readyz",
		"wss://example.org/relay/v1/ws?a=b":                   "https://example.org/relay/readyz",
		"wss://relay.example/other":                           "https://relay.example/readyz",
		"wss://a1b2.execute-api.eu-west-1.amazonaws.com/prod": "",
	} {
		got := ""
		if page, exists := readinessURL(relay); exists {
			got = page.String()
		}
		if got != want {
			t.Errorf("readinessURL(%s) = %q, want %q", relay, got, want)
		}
	}
}
