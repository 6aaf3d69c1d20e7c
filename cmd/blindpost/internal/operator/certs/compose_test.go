package certs

import (
	"io"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"blindpost/cmd/blindpost/internal/operator/config"
)

func TestComposeIgnoresTheShellsMAIL(t *testing.T) {
	text, err := os.ReadFile("../../../../../compose.yaml")
	check(t, err)
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	check(t, yaml.Unmarshal(text, &compose))
	for _, tt := range []struct{ relay, email, mail, want string }{
		{"", "", "me@example.org", ""},
		{relayName, "", "", ""},
		{relayName, "", "me@example.org", ""},
		{relayName, "ops@example.org", "me@example.org", "ops@example.org"},
	} {
		shell := map[string]string{"RELAY": tt.relay, "ACME_EMAIL": tt.email, "MAIL": tt.mail}
		for name, value := range compose.Services["blindpost"].Environment {
			t.Setenv(name, os.Expand(value, func(variable string) string { return shell[strings.TrimSuffix(variable, ":-")] }))
		}
		v, err := config.Parse(nil, io.Discard)
		if err != nil {
			t.Errorf("parsing the settings of %+v gave %v, want no error", tt, err)
		} else if got := acmeEmail(v); got != tt.want {
			t.Errorf("acmeEmail for %+v = %q, want %q", tt, got, tt.want)
		}
	}
}

// The compose.yaml of v0.18.0 passes the shell's MAIL on as the fallback. Shells often set MAIL to the path of a mailbox.
func TestTheFallbackCountsOnlyIfItIsAnAddress(t *testing.T) {
	for _, tt := range []struct{ domain, email, fallback, want string }{
		{"", "", "/var/mail/me", ""},
		{"", "", "me@example.org", "me@example.org"},
		{relayName, "", "/var/mail/me", ""},
		{relayName, "", "/var/mail/me@example.org", ""},
		{relayName, "", "me@example.org", "me@example.org"},
		{relayName, "ops@example.org", "/var/mail/me", "ops@example.org"},
		{relayName, "ops@example.org", "me@example.org", "ops@example.org"},
	} {
		t.Setenv("BLINDPOST_ACME_DOMAIN", tt.domain)
		t.Setenv("BLINDPOST_ACME_EMAIL", tt.email)
		t.Setenv("BLINDPOST_ACME_EMAIL_FALLBACK", tt.fallback)
		v, err := config.Parse(nil, io.Discard)
		check(t, err)
		if got := acmeEmail(v); got != tt.want {
			t.Errorf("acmeEmail for %+v = %q, want %q", tt, got, tt.want)
		}
	}
}
