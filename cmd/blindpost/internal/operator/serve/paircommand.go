package serve

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/util/pemfile"
	"blindpost/internal/util/trylisten"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
)

// unknownHost stands for a public name that the settings do not reveal.
const unknownHost = "HOST"

// pairCommand returns a line that shows a pairing code when it is pasted into a shell on this computer, in any
// directory and whether or not the program is installed.
func pairCommand(v settings.Values, at addresses) string {
	if at.trial != nil {
		return trialPairCommand(v, at.trial.Origin())
	}
	_, port, _ := net.SplitHostPort(at.main.String()) // a TCP address always has a port
	relayAt := func(host string) string { return "wss://" + strings.TrimSuffix(net.JoinHostPort(host, port), ":443") }
	switch config.TLSSourceOf(v) {
	case config.FromACME:
		return withDataDir(v, terminal.Command("pair", "--relay", relayAt(settings.ACMEDomains.Of(v)[0])))
	case config.FromFiles:
		host, trust := describeCertificate(settings.TLSCert.Of(v))
		return withDataDir(v, terminal.Command(append([]string{"pair", "--relay", relayAt(host)}, trust...)...))
	case config.SelfSigned:
		if ip := gateway.ParseAddr(at.main.String()); !isReachedAsLocalhost(ip) {
			return withDataDir(v, trialPairCommand(v, relayAt(ip.String()), "--insecure")) // the certificate does not name this address
		}
		return trialPairCommand(v, relayAt("localhost"), "--ca", absolute(settings.DataDir.Of(v), certs.Folder, certs.SelfSignedPublic))
	}
	return withDataDir(v, terminal.Command("pair", "--relay", "wss://"+unknownHost))
}

// withDataDir lets a pair command admit itself although none of its flags leads to the relay's data folder.
func withDataDir(v settings.Values, command string) string {
	if core.AdmissionFrom(v).ModeOf("skald") != settings.AdmissionAsk {
		return command
	}
	return terminal.WithVariable(settings.DataDir.Variable(), absolute(settings.DataDir.Of(v)), command)
}

func isReachedAsLocalhost(ip netip.Addr) bool {
	return ip.IsUnspecified() || ip == netip.IPv6Loopback() || ip.String() == "127.0.0.1"
}

// trialPairCommand returns the pair command for a relay that is only being tried out. A state file holds only one
// relay. So with try-listen the command names a state of its own, which leaves the default one free for a real relay.
// It also does so if the default state already has another relay.
func trialPairCommand(v settings.Values, relay string, trust ...string) string {
	args := append([]string{"pair", "--relay", relay}, trust...)
	if settings.TryListen.Of(v) != "" || hasOtherRelay(cli.Env{Environ: os.Environ()}.StateFile("ask"), relay) {
		args = append(args, "--state", trialState(settings.DataDir.Of(v), relay))
	}
	return terminal.Command(args...)
}

// trialState returns the first state file in the data folder that no trial at another address has used. The pairing
// thereby lasts as long as the relay's data.
func trialState(dataDir, relay string) string {
	state := absolute(dataDir, "trial.json")
	for n := 2; hasOtherRelay(state, relay); n++ {
		state = absolute(dataDir, fmt.Sprintf("trial-%d.json", n))
	}
	return state
}

func hasOtherRelay(state, relay string) bool {
	place, err := statefile.Find(state)
	if err != nil {
		return false
	}
	stored, _ := place.Settings() // pair reports what is wrong with the file
	return stored.Relay != "" && !dial.SameRelay(stored.Relay, relay)
}

// describeCertificate returns a host that the certificate in a file is valid for, and the flags that make pair trust
// it if it is self-signed.
func describeCertificate(file string) (host string, trust []string) {
	f, err := pemfile.Read(file)
	if err != nil {
		return unknownHost, nil
	}
	chain, _, _ := f.Roots() // the relay has already loaded this file
	for _, c := range chain {
		if c.Issuer.String() == c.Subject.String() && len(chain) == 1 {
			trust = []string{"--ca", absolute(file)}
		}
		for _, name := range c.DNSNames {
			if !strings.HasPrefix(name, "*") {
				return name, trust
			}
		}
		if len(c.IPAddresses) > 0 {
			return c.IPAddresses[0].String(), trust
		}
	}
	return unknownHost, trust
}

// pairCommandOfPage returns the command for the listener at which a request for the demo page has arrived. A visitor
// from another computer gets none, because the command reveals local paths.
func pairCommandOfPage(v settings.Values, at addresses, r *http.Request) string {
	if !trylisten.IsLocal(r) || !gateway.ParseAddr(r.RemoteAddr).IsLoopback() {
		return ""
	}
	if r.TLS != nil {
		at.trial = nil
	}
	return pairCommand(v, at)
}

func absolute(elements ...string) string {
	path := filepath.Join(elements...)
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
