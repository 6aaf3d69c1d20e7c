//go:build long

package upgrade

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

// configuration is one way to tell `blindpost serve` its settings.
type configuration struct {
	flags, env []string
	yaml       string
}

func (c configuration) String() string {
	if c.yaml != "" {
		return fmt.Sprintf("the settings file %q", c.yaml)
	}
	return strings.Join(slices.Concat(c.env, c.flags), " ")
}

const apns = "--push-apns-key-file key.p8 --push-apns-key-id ABCDE12345 --push-apns-team-id ABCDE12345 --push-apns-topic org.example.app"

// configurations have the values and the syntax that the help does not show.
func configurations() []configuration {
	local := refuser().URL
	all := []configuration{
		{yaml: "message-ttl: &week 168h\nnamespace-ttl: *week\n"},
		{yaml: "<<: {mailbox-cap: 100}\nlog-level: debug\n"},
		{yaml: "---\nmailbox-cap: 100\n---\n"},
		{yaml: "# nothing\n"},
		{yaml: "behind-proxy:\n  - 10.0.0.0/8\n  - ::1\npprof: true\n"},
		{env: []string{"BLINDPOST_SERVICE_HOST=10.0.0.1", "BLINDPOST_PORT=tcp://10.0.0.1:443"}},
	}
	for _, flags := range []string{
		"--tls-cert cert.pem --tls-key key.pem --log-format text --log-level warn --metrics-listen off",
		"-mailbox-cap 0 --namespace-ttl 0 --messages-per-minute 0 --max-frame 32768 --send-buffer 8MiB --message-ttl 1h30m",
		"--behind-proxy 10.0.0.0/8,::1 --behind-proxy 127.0.0.1",
		"--acme-domain a.example.org,b.example.org --acme-email you@example.org",
		"--acme-domain a.example.org --acme-directory " + local + " --acme-eab-key-id id --acme-eab-key-file key --acme-roots roots.pem",
		"--aelos-secret-file secret --aelos-path /boats --aelos-controller rank=skipper",
		"--admission skald=ask --quota members=5,family:stored-bytes=4MiB --origins https://app.example.org --database-max 1GiB",
		apns + " --push-apns-url " + local,
		"--lambda " + local + " --lambda-region eu-central-1 --lambda-ingress " + local + "/1/ingress.fifo --callback-url " + local + " --callback-secret-file secret",
	} {
		all = append(all, configuration{flags: strings.Fields(flags)})
	}
	return all
}

// Each setting in the help of the newest release is still taken as flag, variable and key of the settings file.
func TestCompatSettings(t *testing.T) {
	old, now := binaries(t, newest)
	flags := serveFlags(t, old)
	atLeast(t, 70, len(flags), "settings")
	for _, f := range flags {
		if former := formerNames(newest.checkout(t))[f.name]; former != "" {
			f.name = former
			flags = append(flags, f)
		}
	}
	wantOrdered(t, settingBreaks(t, old, now, flags))
	for _, c := range configurations() {
		if b := settingBreak(t.TempDir(), old, now, c); b != "" {
			wantOrdered(t, []string{b})
		}
	}
}

// formerNames are the names that a release's manual promises to accept although its help omits them, by the current name.
func formerNames(old tree) map[string]string {
	_, rows, _ := strings.Cut(old.read("docs/relay/settings.md"), "| former name | setting | accepted by |")
	names := map[string]string{}
	for _, pair := range captures("(?m)^\\| `([a-z-]+` \\| `[a-z-]+)`", rows) {
		former, name, _ := strings.Cut(pair, "` | `")
		names[name] = former
	}
	return names
}

// No default of the newest release has changed.
func TestCompatSettingsDefaults(t *testing.T) {
	before := declared(t, only(t, newest), "AllReaders")
	atLeast(t, 150, len(before), "settings")
	wantOrdered(t, defaultBreaks(before))
}

func TestCompatSettingsDefaultsPlanted(t *testing.T) {
	t.Parallel()
	wantBreaks(t, defaultBreaks(map[string]string{"mailbox-cap": "many", "tls-cert": ""}), `default of mailbox-cap: was "many"`)
}

func defaultBreaks(before map[string]string) (breaks []string) {
	for _, s := range settings.All(settings.AllReaders) {
		if was, ok := before[s.Name]; ok && was != s.Default {
			breaks = append(breaks, fmt.Sprintf("default of %s: was %q, is %q", s.Name, was, s.Default))
		}
	}
	return breaks
}

func TestCompatSettingsPlanted(t *testing.T) {
	t.Parallel()
	broken := planted(t, `case "$*" in *--mailbox-cap*) exit 2 ;; esac
		[ -z "$BLINDPOST_MESSAGE_TTL" ] || exit 2
		! grep -qs ^pairing-ttl settings.yaml || exit 2`)
	flags := []helpFlag{{"mailbox-cap", "NUMBER", "200"}, {"message-ttl", "TIME", "1h"}, {"pairing-ttl", "TIME", "5m"}}
	wantBreaks(t, settingBreaks(t, current.binary(t), broken, flags), "--mailbox-cap=200", "BLINDPOST_MESSAGE_TTL=1h", `file "pairing-ttl:`)
}

func serveFlags(t *testing.T, binary string) []helpFlag {
	return flagsIn(execute(t.TempDir(), nil, binary, "serve", "--help-all").stdout)
}

// settingBreaks writes out the default of each setting. A setting without one gets the empty value.
func settingBreaks(t *testing.T, old, now string, flags []helpFlag) (breaks []string) {
	dir := t.TempDir()
	for _, f := range flags {
		value := f.fallback
		if f.placeholder == "" {
			value = cmp.Or(value, "false")
		}
		if f.name == "listen" {
			value = refuser().Listener.Addr().String()
		}
		forms := []configuration{{flags: []string{"--" + f.name + "=" + value}}, {env: []string{settings.Variable(f.name) + "=" + value}}}
		if value == "" { // an empty variable counts as not set, whatever its name
			for _, b := range unknownVariables(configure(dir, now, configuration{env: []string{settings.Variable(f.name) + "=1"}})) {
				breaks = append(breaks, "setting "+f.name+": "+b)
			}
			forms = forms[:1]
		}
		if f.name != "config" {
			forms = append(forms, configuration{yaml: fmt.Sprintf("%s: %q\n", f.name, value)})
		}
		for _, c := range forms {
			if b := settingBreak(dir, old, now, c); b != "" {
				breaks = append(breaks, "setting "+f.name+": "+b)
			}
		}
	}
	return breaks
}

// unknownVariables are the complaints about the name of a variable, as opposed to its value.
func unknownVariables(o outcome) []string {
	return captures(`(BLINDPOST_\w+: (?:there is no such|it means nothing here).*)`, o.stderr)
}

// settingBreak tries a setting alone, and then with each of those that turn others on.
func settingBreak(dir, old, now string, c configuration) string {
	for _, with := range [][]string{nil, {"--lambda", refuser().URL}, {"--aelos-secret-file", "secret"}, {"--acme-domain", "example.org"}, strings.Fields(apns)} {
		c := configuration{slices.Concat(c.flags, with), c.env, c.yaml}
		after := configure(dir, now, c)
		if accepted(after) {
			return ""
		}
		if accepted(configure(dir, old, c)) {
			return fmt.Sprintf("%s: %s", c, after)
		}
	}
	return fmt.Sprintf("%s: neither binary takes it, so it cannot be checked", c)
}

// configure starts a relay on a port that is taken, so it ends as soon as it has read its settings.
func configure(dir, binary string, c configuration) outcome {
	args := append([]string{"serve", "--listen", refuser().Listener.Addr().String()}, c.flags...)
	if c.yaml != "" {
		file := filepath.Join(dir, "settings.yaml")
		check(os.WriteFile(file, []byte(c.yaml), 0o600))
		defer os.Remove(file)
		args = append(args, "--config", file)
	}
	return execute(dir, c.env, binary, args...)
}

// accepted tells a relay that failed at its port from one that has refused its settings, with status 2.
func accepted(o outcome) bool { return o.status == 1 }

// declaredSource prints the settings that %s reads, with their defaults.
const declaredSource = `package main
import ("fmt"; "blindpost/shared/settings")
func main() { for _, s := range settings.All(settings.%s) { fmt.Println(s.Name + "=" + s.Default) } }`

// declared are the settings that some readers of a release have, with their defaults. It leaves out those whose removal
// is ordered, because one unknown name makes a reader refuse them all.
func declared(t *testing.T, old tree, reader string) map[string]string {
	all := map[string]string{}
	source := fmt.Sprintf(declaredSource, reader)
	list := produce(t, filepath.Join(cache, old.name, reader+".settings"), true, func(to string) error {
		program := filepath.Join(t.TempDir(), "main.go")
		check(os.WriteFile(program, []byte(source), 0o600))
		out, err := old.run("go", "run", program)
		if err != nil {
			return err
		}
		return os.WriteFile(to, []byte(out), 0o600)
	})
	for line := range strings.Lines(string(must(os.ReadFile(list)))) {
		name, fallback, _ := strings.Cut(strings.TrimSpace(line), "=")
		if _, isOrdered := ordered.stepFor("setting " + name); !isOrdered {
			all[name] = fallback
		}
	}
	return all
}
