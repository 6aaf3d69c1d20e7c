//go:build long && linux

package upgrade

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/util/port"
	"blindpost/shared/base/backoff"
)

// The relay that `setup` of a release has made on this computer keeps its settings, its data and its phone. The new
// binary takes over at the next boot, or when `setup` runs again.
func TestCompatSetup(t *testing.T) {
	eachUpgrade(t, sinceSetup, func(t *testing.T, _ release, old, now string) {
		t.Run("reboot", func(t *testing.T) { wantNone(t, setupBreaks(t, old, now, (*desktop).reboot)) })
		t.Run("setup", func(t *testing.T) { wantNone(t, setupBreaks(t, old, now, (*desktop).setUpAgain)) })
	})
}

// The check must fail if the relay is not restarted, or if the user's setting is deliberately removed.
func TestCompatSetupPlanted(t *testing.T) {
	t.Parallel()
	now := current.binary(t)
	old := newest.checkout(t).binary(t)
	wantBreaks(t, setupBreaks(t, old, now, func(*desktop) {}), "the relay was not restarted")
	wantBreaks(t, setupBreaks(t, old, now, func(d *desktop) {
		settings := tree{"home", d.home}.read(relaySettings)
		check(os.WriteFile(filepath.Join(d.home, relaySettings), []byte(strings.ReplaceAll(settings, usersSetting, "")), 0o600))
		d.reboot()
	}), "relay.yaml has lost")
}

const (
	relaySettings = ".config/blindpost/relay.yaml"
	usersSetting  = "mailbox-cap: 77\n"
)

// setupBreaks runs `setup` with the binary old, installs the binary now, calls restart, and returns the
// failures.
func setupBreaks(t *testing.T, old, now string, restart func(*desktop)) []string {
	return computerBreaks(t, old, old, func(c *computer) {
		d := newDesktop(c)
		home := tree{"home", c.home}
		d.installBinary(old)
		p := c.newPhone(harness.PhoneOptions{}).Pair(c.start(d.setupArgs("--listen", d.listen, "--name", "pocket")...))
		p.Sleep()
		check(os.WriteFile(filepath.Join(c.home, relaySettings), []byte(home.read(relaySettings)+usersSetting), 0o600))
		c.start("notify", "Sent before.").Ends(0)

		d.installBinary(now)
		restart(d)
		if d.serviceRuns(old) {
			c.Fatalf("the relay was not restarted with the new binary:\n%s", home.read("relay.log"))
		}
		harness.Eventually(c, "the new binary's relay", func() bool { return d.serviceRuns(now) })
		if !strings.Contains(home.read(relaySettings), usersSetting) {
			c.Error("relay.yaml has lost the user's setting")
		}
		c.start("notify", "--timeout", "1m", "Sent after.").Ends(0)
		p.Wake()
		if first, second := p.NextNote(), p.NextNote(); first.Body != "Sent before." || second.Body != "Sent after." {
			c.Errorf("the phone got %q and %q, want the notifications from before and after: %v", first.Body, second.Body, p)
		}
	})
}

// desktop is a computer with mocks of Tailscale and systemd. The site's address is that in the tailnet.
type desktop struct {
	*computer
	bin    string // the start of PATH
	listen string // where the relay listens behind Tailscale
}

// mockTailscale knows one port. %[1]s is the site's host, and %[2]s its port.
const mockTailscale = `case "$*" in
"status --json"*) echo '{"BackendState":"Running","Self":{"DNSName":"%[1]s."},"CurrentTailnet":{"MagicDNSEnabled":true}}' ;;
"serve status --json") cat "$HOME/serve.json" 2>/dev/null || echo null ;;
"serve --bg --https=%[2]s "*)
	echo '{"TCP":{"%[2]s":{"HTTPS":true}},"Web":{"%[1]s:%[2]s":{"Handlers":{"/":{"Proxy":"'"$4"'"}}}}}' >"$HOME/serve.json"
	until [ -e "$HOME/serving" ]; do sleep 0.01; done ;;
*) echo "the mock of tailscale does not know: $*" >&2; exit 2 ;;
esac`

// mockSystemctl runs the user's unit. The relay holds a lock for as long as it runs.
const mockSystemctl = `cd "$HOME" || exit
case "$2" in restart | stop) flock -n relay.lock true || { kill "$(cat relay.pid)" && flock relay.lock true; } ;; esac
case "$2" in restart | start)
	exec 9>relay.lock
	flock -n 9 || exit 0
	command=$(sed -n 's/^ExecStart=//p' .config/systemd/user/blindpost-relay.service)
	eval "BLINDPOST_SHUTDOWN_SPREAD=0s exec $command" </dev/null >>relay.log 2>&1 &
	echo $! >relay.pid ;;
esac`

// newDesktop replaces the site's relay with Tailscale's proxy.
func newDesktop(c *computer) *desktop {
	d := &desktop{computer: c, bin: c.TempDir(), listen: port.Reserve(c)}
	c.site.stop(os.Kill)
	proxy := &http.Server{
		ErrorLog:  log.New(io.Discard, "", 0), // the doctor leaves in the middle of a handshake
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{c.site.cert.Pair}},
		Handler: &httputil.ReverseProxy{
			Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(&url.URL{Scheme: "http", Host: d.listen})
				r.SetXForwarded()
				r.Out.Host = r.In.Host
			},
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		},
	}
	go d.serveWhenAsked(proxy)
	c.Cleanup(func() { _ = proxy.Close() })

	host, httpsPort, _ := strings.Cut(c.site.address, ":")
	check(writeScript(filepath.Join(d.bin, "tailscale"), fmt.Sprintf(mockTailscale, host, httpsPort)))
	check(writeScript(filepath.Join(d.bin, "systemctl"), mockSystemctl))
	check(writeScript(filepath.Join(d.bin, "loginctl"), "exit 1")) // the real one must not be reached
	// The site's certificate is among the system's, as that of a tailnet is.
	c.binary = filepath.Join(c.home, "blindpost")
	check(writeScript(c.binary, fmt.Sprintf(`PATH='%s':$PATH SSL_CERT_FILE='%s' exec blindpost "$@"`, d.bin, c.site.cert.Cert)))
	c.Cleanup(func() {
		execute(c.home, nil, c.binary, "daemon", "stop")
		d.systemctl("stop")
	})
	return d
}

// serveWhenAsked takes the port only for `tailscale serve`, because setup refuses one on which anything listens.
func (d *desktop) serveWhenAsked(proxy *http.Server) {
	home := tree{"home", d.home}
	for !home.has("serve.json") {
		if backoff.Sleep(d.Context(), 10*time.Millisecond) != nil {
			return
		}
	}
	listener := must(net.Listen("tcp", d.site.address))
	check(os.WriteFile(filepath.Join(d.home, "serving"), nil, 0o600))
	_ = proxy.ServeTLS(listener, "", "")
}

func (d *desktop) installBinary(binary string) {
	link := filepath.Join(d.bin, "blindpost")
	check(os.RemoveAll(link))
	check(os.Symlink(binary, link))
}

func (d *desktop) setupArgs(more ...string) []string {
	_, httpsPort, _ := strings.Cut(d.site.address, ":")
	return append([]string{"setup", "--yes", "--on", "this-computer", "--https-port", httpsPort, "--no-test", "--hook", "no"}, more...)
}

func (d *desktop) setUpAgain() { d.start(d.setupArgs()...).Ends(0) }

func (d *desktop) reboot() {
	d.start("daemon", "stop").Ends(0)
	d.systemctl("restart")
}

func (d *desktop) systemctl(verb string) {
	execute(d.home, nil, filepath.Join(d.bin, "systemctl"), "--user", verb)
}

func (d *desktop) serviceRuns(binary string) bool {
	pid := strings.TrimSpace(tree{"home", d.home}.read("relay.pid"))
	running, err := os.Stat("/proc/" + pid + "/exe")
	return err == nil && os.SameFile(running, must(os.Stat(binary)))
}
