package serve

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/test/rig"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

func check(t *testing.T, args ...string) (status int, output string) {
	var out strings.Builder
	return RunSettings(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, append([]string{"check"}, args...)), out.String()
}

func TestSettingsCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	writeFile(t, "good.yaml", "aelos-secret-file: secret\ncallback-listen: 127.0.0.1:1\n")
	writeFile(t, "bad.yaml", "mailbox-cup: 1\ntry: perhaps\n")
	writeFile(t, "secret", strings.Repeat("s", 32))
	writeFile(t, "empty", "")
	if err := os.MkdirAll("~/relay/tls", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args   string
		status int
		want   []string
	}{
		{"", 0, []string{"no settings file was read"}},
		{"--config good.yaml", 0, []string{"each file that they name (config, aelos-secret-file).", "warning: setting has no effect; setting=callback-listen"}},
		{"--web-push-subject mailto:me@pi.local", 0, []string{"warning: Apple refuses a contact under .local"}},
		{"--config empty", 0, []string{"warning: the settings file is empty"}},
		{"--admitted aelos/ma\u00adrina", 0, []string{"warning: an invisible character", "character 9 is the invisible U+00AD"}},
		{"--admitted skald/ab\u200b" + strings.Repeat("0", 62), 1, []string{"character 9 is the invisible U+200B"}},
		{"--data-dir ~/relay", 0, []string{"warning: a path is not expanded"}},
		{"--config bad.yaml", 1, []string{"error: bad.yaml:1: mailbox-cup", "error: bad.yaml:2: try"}},
		{"--config missing.yaml", 1, []string{"no settings file missing.yaml"}},
		{"--data-dir secret", 1, []string{"part of the path is a file"}},
		{
			"--tls-cert empty --tls-key empty --aelos-secret-file empty --push-gateway-clients-file secret " + strings.Join(apnsFlags("empty"), " "), 1,
			[]string{"error: --tls-cert", "error: --aelos-secret-file", "error: --push-apns-key-file", "error: --push-gateway-clients-file: line 1"},
		},
		{"--nonsense", 2, []string{"unknown flag --nonsense"}},
		{"--help", 0, []string{"blindpost settings check [flags]"}},
	} {
		status, output := check(t, strings.Fields(c.args)...)
		if status != c.status || slices.ContainsFunc(c.want, func(want string) bool { return !strings.Contains(output, want) }) {
			t.Errorf("settings check %s exited with %d and printed:\n%s\nwant %d and %q", c.args, status, output, c.status, c.want)
		}
	}

	var got checked
	status, output := check(t, "--config", "bad.yaml", "--json")
	if err := json.Unmarshal([]byte(output), &got); err != nil || status != 1 || got.OK || len(got.Errors) != 2 {
		t.Errorf("settings check --json exited with %d (decoding: %v), want 1 and two errors:\n%s", status, err, output)
	}
	if entries := must(os.ReadDir(".")); len(entries) != 5 {
		t.Errorf("after the check the folder has %v, want only the five original files", entries)
	}
}

// Other servers take a key itself in a variable, so operators put one where a file's name belongs.
func TestASecretInPlaceOfAValueIsNotPrinted(t *testing.T) {
	t.Chdir(t.TempDir())
	key, cert := newAPNsKey(t), rig.NewCertificate(t).Cert
	body := strings.Split(key, "\n")[1]
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	for _, c := range []struct {
		secret string
		args   []string
	}{
		{body, []string{"--tls-cert", cert, "--tls-key", key}},
		{body, []string{"--tls-cert", cert, "--tls-key", body}},
		{encoded[:100], []string{"--tls-cert", cert, "--tls-key", encoded}},
		{body, []string{"--tls-cert", key, "--tls-key", key}},
		{body, []string{"--tls-key", key}},
		{body, []string{"--config", key}},
		{body, []string{"--push-apns-key-id", key}},
		{"hmac-key", []string{"--acme-domain=a.example", "--acme-eab-key-id=1", "--acme-eab-key-file=hmac-key"}},
		{"hunter2", []string{"--push-gateway", "https://ana:hunter2@a.example"}},
		{"hunter2", []string{"--push-gateway", "https://a.example/?token=hunter2"}},
	} {
		if status, output := check(t, c.args...); status != 1 || strings.Contains(output, c.secret) {
			t.Errorf("settings check %.30q exited with %d, want 1 and no secret in the output:\n%s", c.args, status, output)
		}
	}
}

func TestAnErrorQuotesAPercentSign(t *testing.T) {
	if _, output := check(t, "--tls-cert", "100%done.pem"); !strings.Contains(output, `--tls-cert "100%done.pem": it needs tls-key`) {
		t.Errorf("settings check printed %q, want it to quote the file's name unchanged", output)
	}
}

func TestACommentedOutSecretNeedsASpace(t *testing.T) {
	t.Chdir(t.TempDir())
	file := writeFile(t, "secret", strings.Repeat("n", 32)+"\n#"+strings.Repeat("o", 32))
	if status, output := check(t, "--aelos-secret-file", file); status == 0 || !strings.Contains(output, "must not begin with #") {
		t.Errorf("settings check printed %q, want it to refuse the second secret with the cause", output)
	}
}

// A reload returns a warning for content that is valid but probably a mistake, and the warning never quotes a secret.
func TestAReloadReturnsItsWarnings(t *testing.T) {
	t.Chdir(t.TempDir())
	a, b := strings.Repeat("a", 32), strings.Repeat("b", 32)
	for _, c := range []struct{ file, content, want string }{
		{"settings", "admission: list\nquota: my-family:members=1\nadmitted: 'aelos/Fleet #2'", ""},
		{"secret", b + "==", ""},
		{"settings", "admission:\n", ""},
		{"settings", "admission: open", "admission is open now"},
		{"settings", "admission: ask\nquota:\n  -family:members=10", "entry=-family:members=10"},
		{"settings", "admission: ask\nquota: |\n  # family:members=10", "entry=# family:members=10"},
		{"settings", "admission: ask\nadmitted: |\n  aelos/acme # trial", "entry=aelos/acme # trial"},
		{"secret", `"` + a + `"`, "quotes"},
		{"secret", a + "," + b, "comma"},
		{"secret", "JWT_SECRET=" + a, "NAME="},
		{"secret", a + "\x1a", "invisible"},
	} {
		args := []string{"--config", writeFile(t, "settings", "admission: ask"), "--aelos-secret-file", writeFile(t, "secret", a), "--behind-proxy=127.0.0.1"}
		v, log := must(config.Parse(args, io.Discard)), slog.New(admin.NewWarnings(slog.DiscardHandler))
		files := must(readFiles(t.Context(), v, config.PushProviders(v, log), new(standalone.Config), log))
		reloader := files.reloader(v, args, must(openCertificates(t.Context(), v, log)), func(standalone.Limits) {}, log)
		var operated admin.Admin
		operated.Reload = func(ctx context.Context) (admin.Reloaded, error) { return reloader.Reload(ctx), nil }

		writeFile(t, c.file, c.content)
		done := must(operated.ReloadSettings(t.Context()))
		got := strings.Join(done.Warnings, "\n")
		if len(done.Failed) > 0 || !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, a) {
			t.Errorf("reloading %q gave %+v, want no failure, the warning %q and no secret", c.content, done, c.want)
		}
	}
}
