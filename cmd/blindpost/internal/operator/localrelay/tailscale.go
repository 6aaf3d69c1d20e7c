package localrelay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// Tailscale drives the Tailscale CLI.
type Tailscale struct {
	Program string
	// Env is the environment in which Program runs.
	Env cli.Env
}

// FindTailscale looks for the CLI.
func FindTailscale(e cli.Env) (Tailscale, error) {
	program, err := exec.LookPath("tailscale")
	if err != nil && runtime.GOOS == "darwin" {
		program, err = exec.LookPath("/Applications/Tailscale.app/Contents/MacOS/Tailscale")
	}
	if err != nil {
		return Tailscale{}, errors.New("there is no `tailscale` on the PATH. Install Tailscale on this computer and on the phone, and log in on both")
	}
	// The macOS app guesses from the environment whether to be the CLI, and otherwise opens its window.
	e.Environ = append(e.ChildEnviron(), "TAILSCALE_BE_CLI=1")
	return Tailscale{Program: program, Env: e}, nil
}

// Node is this computer in its tailnet.
type Node struct {
	Host      string
	Addresses []string
}

// Node returns this computer's name and addresses. If Tailscale is disconnected or the computer has
// no name, the error says what to do.
func (t Tailscale) Node(ctx context.Context) (Node, error) {
	var status struct { // a part of ipnstate.Status
		BackendState   string
		TailscaleIPs   []string
		Self           struct{ DNSName string }
		CurrentTailnet struct{ MagicDNSEnabled bool }
	}
	if err := t.read(ctx, &status, "status", "--json"); err != nil {
		return Node{}, err
	}
	node := Node{Host: strings.TrimSuffix(status.Self.DNSName, "."), Addresses: status.TailscaleIPs}
	switch {
	case status.BackendState == "Stopped":
		return node, errors.New("this computer's Tailscale is turned off. To turn it on:" + terminal.OnOwnLine("tailscale up"))
	case status.BackendState == "NeedsLogin":
		return node, errors.New("this computer's Tailscale is logged out, or its key has expired. To log in:" + terminal.OnOwnLine("tailscale up"))
	case status.BackendState != "Running":
		return node, fmt.Errorf("the state of Tailscale is %s. For details:%s", status.BackendState, terminal.OnOwnLine("tailscale status"))
	case node.Host == "" || !status.CurrentTailnet.MagicDNSEnabled:
		return node, errors.New("this computer has no name in the tailnet: turn on MagicDNS on the DNS page of Tailscale's admin console")
	}
	return node, nil
}

func (t Tailscale) read(ctx context.Context, into any, args ...string) error {
	out, err := Output(ctx, t.Env, t.Program, args...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("failed to read the output of `tailscale %s`: %w", strings.Join(args, " "), err)
	}
	return nil
}

// ServeConfig is what `tailscale serve` has configured, a part of ipn.ServeConfig.
type ServeConfig struct {
	TCP map[int]struct{ HTTPS bool }
	// Web and AllowFunnel have keys of the form host:port.
	Web map[string]struct {
		Handlers map[string]struct{ Proxy string }
	}
	AllowFunnel map[string]bool
	// Foreground has the configurations of commands that run without --bg.
	Foreground map[string]ServeConfig
}

// ServeConfig reads the configuration, which also works while Tailscale is turned off.
func (t Tailscale) ServeConfig(ctx context.Context) (ServeConfig, error) {
	var c ServeConfig
	err := t.read(ctx, &c, "serve", "status", "--json")
	return c, err
}

// PortsOf returns the ports at which requests for host are forwarded to the relay that listens at an address.
func (c ServeConfig) PortsOf(host, listen string) (ports []int) {
	for _, port := range slices.Sorted(maps.Keys(c.TCP)) {
		handler := c.Web[net.JoinHostPort(host, strconv.Itoa(port))].Handlers["/"]
		if c.TCP[port].HTTPS && handler.Proxy == "http://"+listen {
			ports = append(ports, port)
		}
	}
	return ports
}

func (c ServeConfig) forwards(r Record) bool {
	host, port := r.Address()
	return slices.Contains(c.PortsOf(host, r.Listen), port)
}

// Uses reports whether anything is configured for a port. `tailscale serve` would replace a handler there without
// asking, and turn off its Funnel. A free path is not enough: pages of one origin can read the phones' keys.
func (c ServeConfig) Uses(port int) bool {
	if _, used := c.TCP[port]; used {
		return true
	}
	for _, key := range slices.Concat(slices.Collect(maps.Keys(c.Web)), slices.Collect(maps.Keys(c.AllowFunnel))) {
		if strings.HasSuffix(key, ":"+strconv.Itoa(port)) {
			return true
		}
	}
	for _, foreground := range c.Foreground {
		if foreground.Uses(port) {
			return true
		}
	}
	return false
}

// Address returns the host and the port of the record's URL. An empty record has the port 0.
func (r Record) Address() (host string, port int) {
	u, err := url.Parse(r.URL)
	if err != nil || u.Host == "" {
		return "", 0
	}
	port, _ = strconv.Atoi(cmp.Or(u.Port(), "443")) // Parse has checked it
	return u.Hostname(), port
}
