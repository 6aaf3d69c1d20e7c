package push

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestJSON(t *testing.T) {
	var out, errs strings.Builder
	e := cli.Env{Stdin: strings.NewReader("token"), Stdout: &out, Stderr: &errs}
	status := Run(t.Context(), e, []string{"test", "--json", "--platform", "android", "--token-file", "-"})
	var o outcome
	if err := json.Unmarshal([]byte(out.String()), &o); err != nil || status != 1 || o.Sent || o.Result != "not_configured" {
		t.Errorf("push test --json = status %d, decoding error %v, want status 1 and not_configured: %s%s", status, err, &out, &errs)
	}
}

func TestTheProvidersTextIsEscaped(t *testing.T) {
	var out strings.Builder
	if err := (pushSettings{}).report(&out, "", errors.New("no\x1b[2J\nSent: yes")); err != nil || out.String() != "Nothing was sent: no\uFFFD[2J\uFFFDSent: yes\n" {
		t.Errorf("report printed %q and returned %v, want the control characters replaced", &out, err)
	}
}
