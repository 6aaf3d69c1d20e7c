package dial

import (
	"strings"
	"testing"
)

var relayForms = map[string][]string{
	"wss://relay.example/v1/ws": {
		"wss://relay.example/v1/ws", "wss://relay.example/v1/ws/", "wss://relay.example", "wss://relay.example/", "relay.example",
		"relay.example/", "https://relay.example", "HTTPS://Relay.Example/", "https://relay.example/v1/ws", "relay.example/v1/ws",
		"https://relay.example/app/#pair=x", "https://relay.example/try/", ` "relay.example"` + "\r", "<https://relay.example>",
	},
	"wss://localhost:8443/v1/ws":                      {"localhost:8443", "https://localhost:8443/"},
	"wss://[::1]/v1/ws":                               {"::1", "[::1]"},
	"ws://127.0.0.1:80/v1/ws":                         {"http://127.0.0.1:80", "ws://127.0.0.1:80/"},
	"wss://a.example/relay/v1/ws":                     {"https://a.example/relay/", "a.example/relay", "https://a.example/relay/app/"},
	"wss://a.example/own/endpoint/?k=v":               {"wss://a.example/own/endpoint/?k=v"},
	"wss://x.execute-api.eu-west-1.amazonaws.com/dev": {"https://x.execute-api.eu-west-1.amazonaws.com/dev", "wss://x.execute-api.eu-west-1.amazonaws.com/dev/"},
}

func TestRelayURL(t *testing.T) {
	for want, forms := range relayForms {
		for _, form := range forms {
			if u, err := RelayURL(form); err != nil || u.String() != want {
				t.Errorf("RelayURL(%q) = %v, %v, want %s", form, u, err, want)
			}
		}
	}
	for _, text := range []string{"", ":8443", "ftp://a.example", "wss://ana:hunter2@a.example", "a.example:99999", "a b", "wss:/a.example", "https//a.example"} {
		if u, err := RelayURL(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("RelayURL(%q) = %v, %v, want an error that does not quote the password", text, u, err)
		}
	}
}

// A URL that was stored is read as the same relay.
func FuzzRelayURL(f *testing.F) {
	for _, forms := range relayForms {
		f.Add(forms[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		u, err := RelayURL(text)
		if err != nil {
			return
		}
		if again, err := RelayURL(u.String()); err != nil || again.Scheme != u.Scheme || again.Host != u.Host || again.Path != u.Path {
			t.Errorf("RelayURL(%q) = %v, and RelayURL of that = %v, %v, want the same URL", text, u, again, err)
		}
	})
}
