package setup

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestChoices(t *testing.T) {
	for _, c := range []struct {
		aws, services, tailscale bool
		offered, recommended     string
	}{
		{true, true, true, "1234", "2"},
		{true, true, false, "1234", "1"},
		{true, false, true, "134", "1"}, // Windows
		{false, false, false, "34", "3"},
	} {
		all, recommended := choices(c.aws, c.services, c.tailscale)
		offered := ""
		for _, row := range all {
			if row.available {
				offered += row.number
			}
		}
		if offered != c.offered || recommended != c.recommended {
			t.Errorf("choices(%+v) offers %s and recommends %s, want %s and %s", c, offered, recommended, c.offered, c.recommended)
		}
	}
}

// choose picks the HTTPS port for `tailscale serve`. It keeps the relay's current or previous port, and otherwise
// avoids ports that Tailscale already uses (config) or on which another program listens (listening).
func TestChoosePort(t *testing.T) {
	const ours = `{"TCP": {"443": {"HTTPS": true}, "8443": {"HTTPS": true}}, "Web": {"desk.ts.net:8443": {"Handlers": {"/": {"Proxy": "http://127.0.0.1:18443"}}}}}`
	for _, c := range []struct {
		config                 string
		listening              []int
		wanted, previous, want int // want is 0 for a refusal
	}{
		{config: `null`, want: 443},
		{config: `{"Services": {"svc:web": {"TCP": {"443": {"HTTPS": true}}}}}`, want: 443}, // it has an address of its own
		{config: `{"TCP": {"443": {"TCPForward": "127.0.0.1:22"}}}`, want: 8443},
		{config: `{"TCP": {"443": {"HTTPS": true}}, "Web": {"desk.ts.net:443": {"Handlers": {"/wiki": {"Path": "/"}}}}}`, want: 8443},
		{config: `{"AllowFunnel": {"desk.ts.net:443": true}, "Foreground": {"a1": {"TCP": {"8443": {"HTTPS": true}}}}}`, want: 8444},
		{config: ours, listening: []int{8443}, want: 8443},
		{config: ours, wanted: 443},
		{config: `null`, listening: []int{443}, want: 8443},
		{config: `null`, listening: []int{443, 8443}, want: 8444},
		{config: `null`, listening: []int{9443}, wanted: 9443},
		{config: `null`, previous: 8444, want: 8444}, // after `tailscale serve reset`
		{config: `null`, listening: []int{443}, previous: 443, want: 443},
	} {
		choice := portChoice{wanted: c.wanted, previous: c.previous, listens: func(port int) bool { return slices.Contains(c.listening, port) }}
		if err := json.Unmarshal([]byte(c.config), &choice.config); err != nil {
			t.Fatal(err)
		}
		choice.served = choice.config.PortsOf("desk.ts.net", "127.0.0.1:18443")
		if got, err := choice.choose(); got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("choose(%+v) = %d, %v, want %d", c, got, err, c.want)
		}
	}
}

func TestWithoutAUserBus(t *testing.T) {
	for want, err := range map[string]error{
		"\n    sudo loginctl enable-linger": explainNoBus(true, false),
		"/etc/wsl.conf":                     explainNoBus(false, true),
		"choose AWS or a server":            explainNoBus(false, false),
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
}
