package ask

import (
	"cmp"
	"encoding/pem"
	"errors"
	"net/url"
	"os"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/certs"
)

// relayCommand is what pair and move share: the flags that say where the relay is and how it is trusted.
type relayCommand struct {
	*askcmd.Command
	screen *terminal.Screen
	flags  statefile.Settings // but for CA
	ca     string
	// relay is the URL that settings has chosen.
	relay string
}

func (c *relayCommand) addFlags(relayHelp string) {
	c.StringVar(&c.flags.Relay, "relay", "", relayHelp)
	c.StringVar(&c.flags.PublicURL, "public-url", "", "`url` at which phones reach the relay (default: the same as --relay)")
	c.StringVar(&c.ca, "ca", "", "PEM `file` with a certificate to trust besides those of the system; `blindpost serve` puts its own into blindpost-data/tls/"+certs.SelfSignedPublic)
	c.BoolVar(&c.flags.Insecure, "insecure", false, "accept any certificate of the relay, until --insecure=false or --ca is given")
	c.StringVar(&c.flags.AppURL, "app-url", "", "`url` of the web app (default: the stored one, initially the relay's /app/; an empty value resets it)")
}

func (c *relayCommand) checkFlags() error {
	if c.Given("relay") && c.flags.Relay == "" {
		return errors.New("--relay must not be empty")
	}
	if err := errors.Join(dial.NormalizeRelay("relay", &c.flags.Relay), dial.NormalizeRelay("public-url", &c.flags.PublicURL)); err != nil {
		return err
	}
	if c.flags.AppURL == "" {
		return nil
	}
	if !isSecureURL(c.flags.AppURL) || strings.Contains(c.flags.AppURL, "#") {
		return errors.New("--app-url must begin with https:// and have no #")
	}
	return nil
}

// isSecureURL reports whether a browser would give a page at this address WebCrypto and a service worker.
func isSecureURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || (u.Scheme == "http" && dial.IsLoopback(u.Hostname()))
}

// settings are the stored ones with the flags applied. Trust in one relay does not pass to another.
func (c *relayCommand) settings(s statefile.Settings) (statefile.Settings, error) {
	if relay := cmp.Or(c.flags.Relay, s.Relay, dial.DefaultRelay); !dial.SameRelay(relay, s.Relay) {
		s = statefile.Settings{Relay: relay, Computer: s.Computer}
	}
	c.relay = s.Relay
	if c.Given("ca") || c.Given("insecure") {
		s.CA = ""
		s.Insecure = c.flags.Insecure
	}
	if c.Given("public-url") {
		s.PublicURL = c.flags.PublicURL
	}
	if c.Given("app-url") {
		s.AppURL = c.flags.AppURL
	}
	host, _ := os.Hostname()
	s.Computer = cmp.Or(c.flags.Computer, s.Computer, host, "computer")
	if c.ca == "" {
		return s, nil
	}
	roots, err := dial.ReadRoots(c.ca)
	for _, root := range roots {
		s.CA += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))
	}
	return s, err
}

// commandLine returns a line that runs another command on the same state.
func (c *relayCommand) commandLine(command string, args ...string) string {
	return commandLine(c.Command, command, args...)
}

func commandLine(c *askcmd.Command, command string, args ...string) string {
	return terminal.CommandWithState(c.Env, c.State, command, args...)
}
