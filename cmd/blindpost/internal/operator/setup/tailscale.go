package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

const (
	// tailscaleWait allows for the certificate, which Tailscale orders at the first request.
	tailscaleWait  = 3 * time.Minute
	firstSparePort = 8443
	sparePorts     = 100
)

// tailscale configures a Tailscale installation that is connected to its tailnet.
type tailscale struct {
	*setup
	localrelay.Tailscale
	node localrelay.Node
}

func (s *setup) findTailscale(ctx context.Context) (tailscale, error) {
	t := tailscale{setup: s}
	var err error
	if t.Tailscale, err = localrelay.FindTailscale(s.env); err == nil {
		t.node, err = t.Node(ctx)
	}
	if err != nil {
		return t, fmt.Errorf("%w\nThen run setup again", err)
	}
	return t, nil
}

// portChoice holds the inputs for choosing the relay's HTTPS port.
type portChoice struct {
	config localrelay.ServeConfig
	// served lists the ports that already lead to the relay.
	served []int
	// wanted is the value of --https-port, and previous is the port that paired phones use. Each may be 0.
	wanted, previous int
	listens          func(port int) bool
}

func (c portChoice) choose() (int, error) {
	switch {
	case slices.Contains(c.served, c.wanted):
		return c.wanted, nil
	case c.wanted != 0 && c.config.Uses(c.wanted):
		return 0, fmt.Errorf("`tailscale serve` already uses port %d, and setup will not replace that: choose another port", c.wanted)
	case c.wanted != 0 && c.wanted != c.previous && c.listens(c.wanted):
		return 0, fmt.Errorf("another program listens on port %d, and the tailnet would no longer reach it: choose another port", c.wanted)
	case c.wanted != 0:
		return c.wanted, nil
	case slices.Contains(c.served, c.previous):
		return c.previous, nil
	case c.previous != 0 && !c.config.Uses(c.previous):
		return c.previous, nil
	case len(c.served) > 0:
		return c.served[0], nil
	}
	candidates := []int{defaultHTTPSPort}
	for i := range sparePorts {
		candidates = append(candidates, firstSparePort+i)
	}
	for _, port := range candidates {
		if !c.config.Uses(port) && !c.listens(port) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("port %d and those from %d to %d are all in use", defaultHTTPSPort, firstSparePort, firstSparePort+sparePorts-1)
}

// listens reports whether a port is open at one of this computer's own addresses. It connects, because only root
// may bind port 443.
func listens(ctx context.Context, addresses []string, port int) bool {
	dialer := net.Dialer{Timeout: time.Second}
	for _, address := range addresses {
		if conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(port))); err == nil {
			_ = conn.Close()
			return true
		}
	}
	return false
}

func loopbacks() []string { return []string{"127.0.0.1", "::1"} }

// choosePort returns the HTTPS port for the relay that listens at an address, and whether it is served there already.
func (t tailscale) choosePort(ctx context.Context, listen string, wanted, previous int) (port int, served bool, _ error) {
	config, err := t.ServeConfig(ctx)
	if err != nil {
		return 0, false, err
	}
	c := portChoice{config: config, served: config.PortsOf(t.node.Host, listen), wanted: wanted, previous: previous}
	c.listens = func(port int) bool { return listens(ctx, append(loopbacks(), t.node.Addresses...), port) }
	port, err = c.choose()
	return port, slices.Contains(c.served, port), err
}

func serveArguments(port int, listen string) []string {
	return []string{"serve", "--bg", "--https=" + strconv.Itoa(port), "http://" + listen}
}

// serve puts the relay behind a port. In a tailnet without HTTPS, Tailscale prints a link that enables it, and either
// waits for that or exits with 0 and has done nothing. So the user sees its output, and the result is read back.
func (t tailscale) serve(ctx context.Context, port int, listen string) error {
	// The user may have taken minutes to confirm.
	if _, served, err := t.choosePort(ctx, listen, port, port); err != nil || served {
		return err
	}
	if err := t.runWrapped(t.program(ctx, t.Env.Environ, t.Program, serveArguments(port, listen)...)); err != nil {
		return fmt.Errorf("`tailscale serve` failed (%w). Do what it says above, and run this command again", err)
	}
	_, served, err := t.choosePort(ctx, listen, port, port)
	if err == nil && !served {
		return errors.New("`tailscale serve` has changed nothing. Enable HTTPS for the tailnet, as it says above, and run this command again")
	}
	return err
}

// awaitServed waits until the relay answers through Tailscale. It connects to this computer's address in the
// tailnet, because this computer need not use Tailscale's DNS.
func (t tailscale) awaitServed(ctx context.Context, r localrelay.Record) error {
	_, port := r.Address()
	var address string
	if len(t.node.Addresses) > 0 {
		address = net.JoinHostPort(t.node.Addresses[0], strconv.Itoa(port))
	}
	ready, err := t.readiness(r.URL, address)
	if err != nil {
		return err
	}
	t.say("Waiting for %s. Tailscale may take a minute for the first certificate.", r.URL)
	answers := func() bool { return t.await(ctx, 0, ready) == nil }
	if listens(ctx, loopbacks(), port) && !answers() {
		// Tailscale takes the connections of other devices before the system sees them.
		t.screen.Warn("Another program listens on port %d, so the address cannot be checked from here. Phones reach the relay there, but the tailnet does not reach that program.", port)
		return ctx.Err()
	}
	if err := t.await(ctx, tailscaleWait, ready); err != nil {
		return fmt.Errorf("the relay does not answer through Tailscale: %w", err)
	}
	t.say("The relay answers.")
	return nil
}

// unserveArguments returns the commands that remove the relay from Tailscale, also under earlier names of this computer.
func unserveArguments(c localrelay.ServeConfig, listen string) (commands [][]string) {
	for address, site := range c.Web {
		if site.Handlers["/"].Proxy == "http://"+listen {
			port := address[strings.LastIndex(address, ":")+1:]
			commands = append(commands, []string{"serve", "--https=" + port, "--set-path=/", "off"})
		}
	}
	return commands
}
