//go:build linux

package setup

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/test/harness"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/transcript"
)

// tailnet is a mock of Tailscale 1.106: its CLI follows cmd/tailscale/cli/serve_v2.go, and its proxy follows
// ipn/ipnlocal/serve.go. The computer's name is a loopback address, so that no DNS is needed.
type tailnet struct {
	m                 *machine
	state             string
	https, isOperator bool
	// The members of ipn.ServeConfig.
	tcp, web map[string]any
	host     string
	proxies  map[string]*http.Server // by port
}

const tailnetHost = "127.0.0.1"

func (m *machine) mockTailscale() *tailnet {
	n := &tailnet{m: m, state: "Running", https: true, isOperator: true, tcp: map[string]any{}, web: map[string]any{},
		host: tailnetHost, proxies: map[string]*http.Server{}}
	m.mock("tailscale", n.run)
	return n
}

func (n *tailnet) run(args []string) outcome {
	line := strings.Join(args, " ")
	serve := regexp.MustCompile(`^serve --bg --https=(\d+) (http://127\.0\.0\.1:\d+)$`).FindStringSubmatch(line)
	off := regexp.MustCompile(`^serve --https=(\d+) --set-path=/ off$`).FindStringSubmatch(line)
	switch {
	case line == "status --json":
		return outcome{
			Stdout: fmt.Sprintf(`{"BackendState": %q, "TailscaleIPs": ["127.0.0.1"], "Self": {"DNSName": "%s."}, "CurrentTailnet": {"MagicDNSEnabled": true}, "Peer": null}`, n.state, n.host),
			Stderr: "Warning: client version \"1.106.5\" != tailscaled server version \"1.106.4\"\n",
		}
	case line == "serve status --json" && len(n.tcp) == 0:
		return outcome{Stdout: "null\n"}
	case line == "serve status --json":
		return outcome{Stdout: string(must(json.Marshal(map[string]any{"TCP": n.tcp, "Web": n.web})))}
	case off != nil:
		n.unserve(off[1])
		return outcome{}
	case serve == nil:
		return outcome{Stderr: "unknown arguments\n", Status: 2}
	case !n.https: // and it reports success
		return outcome{Stdout: "\nServe is not enabled on your tailnet.\nTo enable, visit:\n\n         https://login.tailscale.example/f/serve\n"}
	case !n.isOperator:
		return outcome{Stderr: "Access denied: serve config denied\n\nTo not require root, use 'sudo tailscale set --operator=$USER' once.\n", Status: 1}
	}
	n.configure(serve[1], serve[2])
	n.proxy(serve[1], must(url.Parse(serve[2])))
	return outcome{Stdout: "Available within your tailnet:\n"}
}

// configure replaces what is at the port without asking, as the real one does.
func (n *tailnet) configure(port, target string) {
	n.tcp[port] = map[string]bool{"HTTPS": true}
	n.web[tailnetHost+":"+port] = map[string]any{"Handlers": map[string]any{"/": map[string]string{"Proxy": target}}}
}

func (n *tailnet) unserve(port string) {
	delete(n.tcp, port)
	delete(n.web, tailnetHost+":"+port)
	_ = n.proxies[port].Close()
}

func (n *tailnet) proxy(port string, target *url.URL) {
	quiet := log.New(io.Discard, "", 0)
	server := &http.Server{ErrorLog: quiet, TLSConfig: &tls.Config{Certificates: []tls.Certificate{n.m.cert.Pair}}, Handler: &httputil.ReverseProxy{
		ErrorLog: quiet,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host
			r.Out.Header.Set("X-Forwarded-Host", r.In.Host)
			r.Out.Header.Set("X-Forwarded-Proto", "https")
			r.Out.Header.Set("X-Forwarded-For", "100.101.102.103")
		},
	}}
	n.proxies[port] = server
	l := listenWhenFree(tailnetHost + ":" + port)
	go func() { _ = server.ServeTLS(l, "", "") }()
	n.m.t.Cleanup(func() { _ = server.Close() })
}

// listenWhenFree listens at an address whose listener may just have been closed. If a parallel test has forked a command
// at that moment, the child keeps a copy of the socket until its exec, and the address stays in use for that long.
func listenWhenFree(address string) net.Listener {
	deadline := time.Now().Add(harness.Patience)
	for {
		l, err := net.Listen("tcp", address)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return must(l, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// systemd is a mock of the user's systemd and of logind. Like systemd, it knows only what was in the unit's file at
// the last daemon-reload.
type systemd struct {
	m                          *machine
	relay                      *rig.Process
	command                    []string
	failsToRestart             bool
	running, enabled           bool
	lingers, mayLinger, hasBus bool
}

func (m *machine) mockSystemd() *systemd {
	d := &systemd{m: m, mayLinger: true, hasBus: true}
	d.relay = &rig.Process{Env: append([]string{"BLINDPOST_SHUTDOWN_SPREAD=0s"}, m.env...), Output: new(transcript.Log)}
	m.t.Cleanup(func() { m.locked(func() { _ = d.relay.End(os.Kill) }) })
	m.mock("systemctl", d.systemctl)
	m.mock("loginctl", d.loginctl)
	return d
}

func (m *machine) unitFile() string {
	return filepath.Join(m.home, ".config/systemd/user", localrelay.SystemdUnit)
}

func (d *systemd) systemctl(args []string) outcome {
	verb, isOurs := strings.CutSuffix(strings.Join(args, " "), " "+localrelay.SystemdUnit)
	switch {
	case !d.hasBus:
		return outcome{Stderr: "Failed to connect to bus: No medium found\n", Status: 1}
	case verb == "--user show --property=Version":
	case verb == "--user daemon-reload":
		d.reload()
	case !isOurs || d.command == nil:
		return outcome{Stderr: "Unit not found.\n", Status: 5}
	case verb == "--user enable":
		d.enabled = true
	case verb == "--user disable --now":
		d.enabled = false
		d.stop()
	case verb == "--user restart" && d.failsToRestart:
		return outcome{Stderr: "Job canceled.\n", Status: 1}
	case verb == "--user restart", verb == "--user start" && !d.running:
		d.stop()
		d.start()
	}
	return outcome{}
}

func (d *systemd) reload() {
	unit, _ := os.ReadFile(d.m.unitFile())
	line := regexp.MustCompile(`(?m)^ExecStart=.*`).FindString(string(unit))
	expand := strings.NewReplacer("%%", "%", "$$", "$", "%", "", "$", "")
	d.command = nil
	for _, word := range regexp.MustCompile(`"(\\.|[^"\\])*"`).FindAllString(line, -1) {
		d.command = append(d.command, expand.Replace(must(strconv.Unquote(word))))
	}
}

func (d *systemd) start() {
	d.relay.Binary = d.command[0]
	d.relay.Args = d.command[1:]
	_, err := d.relay.Start()
	d.running = err == nil
}

func (d *systemd) stop() {
	_ = d.relay.End(os.Interrupt)
	d.running = false
}

// reboot starts the relay only if systemd would without a login.
func (d *systemd) reboot() {
	d.m.start("daemon", "stop").Ends(0)
	d.m.locked(func() {
		d.stop()
		d.reload()
		if d.enabled && d.lingers {
			d.start()
		}
	})
}

func (d *systemd) loginctl(args []string) outcome {
	switch {
	case args[0] == "show-user" && d.lingers:
		return outcome{Stdout: "Linger=yes\n"}
	case args[0] == "show-user":
		return outcome{Stdout: "Linger=no\n"}
	case args[len(args)-1] == "enable-linger" && d.mayLinger:
		d.lingers = true
		return outcome{}
	}
	return outcome{Stderr: "Could not enable linger: Access denied\n", Status: 1}
}
