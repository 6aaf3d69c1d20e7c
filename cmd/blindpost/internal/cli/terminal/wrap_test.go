package terminal

import (
	"slices"
	"strings"
	"testing"
)

func TestFoldKeepsWordsAndIndentation(t *testing.T) {
	for hanging, want := range map[string]string{
		"":  "Head\n  a line that\n  is indented\n\nshort",
		" ": "Head\n  a line that\n   is indented\n\nshort",
	} {
		if got := Fold("Head\n  a line that is indented\n\nshort", 14, hanging); got != want {
			t.Errorf("Fold with the hanging indent %q = %q, want %q", hanging, got, want)
		}
	}
}

func TestFoldBreaksNoCommand(t *testing.T) {
	for _, command := range []string{
		"  " + Command("ask", "Does this  reach you?"),
		"  blindpost aws verify --profile work",
		"  /opt/bin/blindpost setup --on this-computer",
		`  '/Ada'\''s bin/blindpost' setup --on this-computer`,
		`  C:\bin\blindpost.exe setup --on this-computer`,
		`  & 'C:\My bin\blindpost.exe' setup --on this-computer`,
		"  AWS_PROFILE='my work' AWS_REGION=eu-west-1 blindpost admin --aws Relay admit \\\n    skald/0123",
		"  $env:AWS_PROFILE='work'; blindpost admin --aws Relay list",
		"  blindpost aws destroy \\\n    --region eu-west-1 \\\n    --profile a-long-name",
		"  aws sso login --profile work",
		"    sudo loginctl enable-linger ada",
		"    journalctl --user-unit blindpost",
		"    tail '/Users/Ada Lovelace/relay.log'",
		"\tsudo tailscale set --operator=ada",
	} {
		got := Fold("To repair it, run:\n"+command+"\n  Then try it again.", 12, "")
		if want := "To repair\nit, run:\n" + command + "\n  Then try\n  it again."; got != want {
			t.Errorf("Fold = %q, want %q", got, want)
		}
	}
}

func TestFoldBreaksAnErrorThatBeginsWithTheProgram(t *testing.T) {
	if got := Fold("blindpost setup: it has failed", 16, ""); got != "blindpost setup:\nit has failed" {
		t.Errorf("Fold = %q, want two lines", got)
	}
}

func TestWrap(t *testing.T) {
	for text, want := range map[string]string{
		"":                               "",
		"averyveryverylongword and more": "averyveryverylongword|and more",
		" tabs\tand\nlines  ":            "tabs and|lines",
		"Run (`tailscale set --accept-dns`) now, with a ` that is alone": "Run|(`tailscale set --accept-dns`)|now, with a|` that is|alone",
		"it`s bad, ` so run `blindpost export --state a`.":               "it`s bad, `|so run|`blindpost export --state a`.",
		"run `blindpost export --state '/two  spaces'`":                  "run|`blindpost export --state '/two  spaces'`",
		"Use 'sudo tailscale serve 443', 'not these words'":              "Use|'sudo tailscale serve 443',|'not these|words'",
	} {
		if got := Wrap(text, 12); !slices.Equal(got, strings.Split(want, "|")) {
			t.Errorf("Wrap(%q) = %q, want %q", text, got, want)
		}
	}
}
