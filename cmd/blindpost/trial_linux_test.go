package main

import (
	"crypto/tls"
	"html"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/access"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/test/harness"
	"blindpost/internal/util/port"
	"blindpost/internal/util/shellquote"
	"blindpost/shared/settings"
)

// newcomer is a user who has built blindpost, but has not put it on the PATH.
type newcomer struct {
	t       *testing.T
	home    string
	program string // quoted for a shell
}

func newNewcomer(t *testing.T) newcomer {
	program, err := exec.LookPath("blindpost") // TestMain has put it there
	if err != nil {
		t.Fatal(err)
	}
	n := newcomer{t: t, home: t.TempDir(), program: shellquote.Word(program)}
	t.Cleanup(func() { n.paste(n.program + " daemon stop").Ends(0) })
	return n
}

// paste runs a line in a new terminal and a new directory.
func (n newcomer) paste(line string) *harness.Process {
	cmd := exec.Command("/bin/sh", "-c", "exec /usr/bin/env "+line)
	cmd.Dir = n.t.TempDir()
	cmd.Env = []string{"HOME=" + n.home, "PATH=" + n.home, "NO_COLOR=1"}
	return harness.StartInTerminal(n.t, cmd)
}

// serve starts a relay, and returns it with the pair command that it prints.
func (n newcomer) serve(flags string) (relay *harness.Process, pair string) {
	relay = n.paste(n.program + ` serve --listen 127.0.0.1:0 --metrics-listen off --data-dir "ann's data" ` + flags)
	pair = relay.Prints(`  (\S.* pair --relay [^\r\n]+)\r?\n`)
	relay.Lacks("blindpost agent")
	if _, state, ok := strings.Cut(pair, " --state "); ok {
		n.t.Cleanup(func() { n.paste(n.program + " daemon stop --state " + state).Ends(0) })
	}
	return relay, pair
}

func TestPairCommandOfServeShowsACode(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cert, key, err := certs.MakeSelfSigned([]string{"localhost"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pem := filepath.Join(t.TempDir(), "relay.pem")
	if err := os.WriteFile(pem, append(cert, key...), 0o600); err != nil {
		t.Fatal(err)
	}
	_, otherPort, _ := net.SplitHostPort(port.Reserve(t))
	for name, flags := range map[string]string{
		"default":         "",
		"port taken":      "--try-listen " + taken.Addr().String(),
		"other address":   "--listen 127.0.0.2:" + otherPort,
		"own certificate": "--tls-cert " + pem + " --tls-key " + pem,
	} {
		t.Run(name, func(t *testing.T) {
			n := newNewcomer(t)
			_, pair := n.serve("--listen " + port.Reserve(t) + " " + flags) // a fixed port, so the relay is private
			pairing := n.paste(pair)
			pairing.Prints(`https://\S+/app/#pair=`)
			pairing.Shows("The relay is yours")
		})
	}
}

// Whatever the variables say, `make run` either listens only on loopback or is private.
func TestMakeRunIsOpenOnlyOnLoopback(t *testing.T) {
	t.Parallel()
	readInTree(t, "Makefile") // for the cache of go test
	for variable, want := range map[string]string{
		"":                                 "127.0.0.1:8443 open to anybody",
		"BLINDPOST_ADMISSION=list":         "127.0.0.1:8443 private",
		"BLINDPOST_LISTEN=:8443":           ":8443 private",
		"BLINDPOST_BEHIND_PROXY=127.0.0.1": ":8443 private",
	} {
		environ := strings.Fields(variable)
		cmd := exec.Command("make", "--silent", "--dry-run", "--old-file=build", "--directory=../..", "run")
		cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, environ...)
		recipe, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s make run: %v", variable, err)
		}
		_, flags, _ := strings.Cut(string(recipe), " serve ")
		v, err := config.ForRelay(cli.Env{Environ: environ}, "", strings.Fields(flags))
		if err != nil {
			t.Fatalf("%s make run: %v", variable, err)
		}
		if got := settings.Listen.Of(v) + " " + access.OfSettings(v); got != want {
			t.Errorf("%s make run starts a relay at %s, want %s", variable, got, want)
		}
	}
}

// After starting a relay, a new user needs only the pair command that serve prints and the ask command that pair
// prints.
func TestTrialTakesTwoPastedCommands(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	_, pair := n.serve("--try-listen 127.0.0.1:0")
	pairing := n.paste(pair + " --yes --name Pixel")
	phone := harness.NewPhone(t, harness.PhoneOptions{}).Pair(pairing)
	pairing.Shows("only for a trial")
	wantOneScreen(t, pairing)
	pairing.Lacks("`")
	n.paste(printedCommand(pairing, "setup") + " --help").Ends(0)

	ask := n.paste(printedCommand(pairing, "ask --state"))
	ask.Prints("blindpost ask: waiting for Pixel")
	phone.Approve("Does this reach you?")
	ask.Ends(0, "approved on Pixel")
	n.paste(n.program+" notify --queue Lost").Ends(4, "blindpost setup")
}

// printedCommand returns the whole line on which a process has printed a command.
func printedCommand(p *harness.Process, start string) string {
	return p.Prints(`\n +(/\S+ ` + start + `[^\r\n]*)\r?\n`)
}

func TestCommandsWithoutStateLeadToTheTrial(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, address := range map[string]string{"plain": "127.0.0.1:0", "self-signed": taken.Addr().String()} {
		t.Run(name, func(t *testing.T) {
			n := newNewcomer(t)
			_, pair := n.serve("--try-listen " + address)
			acceptsWarning := harness.PhoneOptions{TLS: &tls.Config{InsecureSkipVerify: true}}
			phone := harness.NewPhone(t, acceptsWarning).Pair(n.paste(pair + " --yes --name Pixel"))
			for command, status := range map[string]int{"ask Deploy": 4, "status": 1} {
				refused := n.paste(n.program + " " + command)
				refused.Ends(status, "blindpost setup")
				refused.Lacks("blindpost pair")
				ask := n.paste(printedCommand(refused, "ask --state"))
				phone.Approve("Does this reach you?")
				ask.Ends(0)
			}
			doctor := n.paste(n.program + " doctor")
			doctor.Ends(2, "blindpost setup")
			doctor.Shows("--aws")
			doctor.Lacks("--insecure")
			n.paste(printedCommand(doctor, "doctor") + " --quick").Ends(0)
		})
	}
}

// A state holds one relay, so a trial at another port needs another state.
func TestTrialsAtTwoPortsShareADataFolder(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	for range 2 {
		relay, pair := n.serve("--shutdown-spread 0s --try-listen " + port.Reserve(t) + " --data-dir " + shellquote.Word(n.home+"/data"))
		pairing := n.paste(pair + " --yes --name Pixel")
		harness.NewPhone(t, harness.PhoneOptions{}).Pair(pairing)
		relay.Signal(os.Interrupt)
		relay.Ends(0)
	}
}

func TestTypedPairUsesTheDefaultState(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	relay, _ := n.serve("--try-listen 127.0.0.1:0")
	pairing := n.paste(n.program + " pair --yes --name Pixel --relay http://127.0.0.1:" + relay.Prints(`http://localhost:(\d+)`))
	harness.NewPhone(t, harness.PhoneOptions{}).Pair(pairing)
	wantOneScreen(t, pairing)
	n.paste(n.program+" doctor --quick").Ends(0, "Checking ws://127.0.0.1:")

	// The computer now has a relay, and the command for another one must leave that alone.
	_, pair := n.serve("")
	pairing = n.paste(pair)
	pairing.Prints("It lets one phone in")
	pairing.Signal(os.Interrupt)
	pairing.Wait()
	wantOneScreen(t, pairing)
	n.paste(n.program+" phones").Ends(0, "Pixel")
}

// wantOneScreen checks that nothing has scrolled out of a terminal of 80 by 24, as it does above a QR code.
func wantOneScreen(t *testing.T, p *harness.Process) {
	t.Helper()
	rows := 0
	for line := range strings.SplitSeq(p.Output.String(), "\r\n") {
		rows += max(1, (utf8.RuneCountInString(line)+79)/80)
	}
	if rows > 24 {
		t.Errorf("pair printed %d rows, want at most 24:\n%s", rows, p.Output.String())
	}
}

// The listener of --try-listen has no TLS, so it serves only what the web app and the demo page need, and only to
// localhost.
func TestWhatTheTrialListenerServes(t *testing.T) {
	t.Parallel()
	relay, pair := newNewcomer(t).serve("--try --try-listen 127.0.0.1:0")
	trial := relay.Prints(`(http://localhost:\d+)/try/`)
	secure := relay.Prints(`wss://(localhost:\d+)`)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, c := range []struct {
		url, host string
		status    int
		text      string
	}{
		{trial + "/", "", 200, html.EscapeString(pair)},
		{trial + "/app/", "", 200, "<title>"},
		{trial + "/v1/ws", "", 426, "upgrade_required"},
		{trial + "/app/", "relay.example", 403, "only for a trial"},
		{trial + "/v1/ws", "relay.example", 403, "only for a trial"},
		{trial + "/v1/device/claim", "", 403, "only the web app"},
		{"http://" + secure + "/v1/ws", "", 400, "HTTPS server"},
		{"https://" + secure + "/try/", "", 200, " pair --relay wss://" + secure + " --ca "},
		{"https://" + secure + "/try/", "relay.example", 200, `name="pair-command" content=""`},
	} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url, nil)
		request.Host = c.host
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != c.status || !strings.Contains(string(body), c.text) {
			t.Errorf("GET %s with Host %q = %d %.1500q, want %d with %q", c.url, c.host, response.StatusCode, body, c.status, c.text)
		}
	}
}
