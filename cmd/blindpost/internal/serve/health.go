package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net"
	"time"

	"blindpost/cmd/blindpost/internal/certs"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/config"
	"blindpost/cmd/blindpost/internal/dial"
	"blindpost/shared/settings"
)

// healthTimeout is how long the relay may take to say that it is ready.
const healthTimeout = 5 * time.Second

// RunHealth asks the relay that runs here with the same settings whether it is ready, for
// the health check of a container that has no other program.
func RunHealth(ctx context.Context, e cli.Env, args []string) int {
	v, err := config.Parse(args, e.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintf(e.Stderr, "blindpost health: %v\n", err)
		return 2
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	url, c := healthAddress(v)
	var leaf *x509.Certificate
	c.VerifyConnection = func(s tls.ConnectionState) error {
		leaf = s.PeerCertificates[0]
		return nil
	}
	if err := dial.WantOK(ctx, url, c); err != nil {
		fmt.Fprintf(e.Stderr, "blindpost health: the relay at %s is not ready: %v\n", settings.Listen.Of(v), err)
		return 1
	}
	fmt.Fprintln(e.Stdout, "ready")
	// Only warnings: a supervisor answers a failure with a restart, which renews nothing sooner
	// and forgets the back-off.
	warn := func(name, problem string) {
		fmt.Fprintf(e.Stderr, "blindpost health: warning: %s: %s\n", cmp.Or(name, settings.Listen.Of(v)), problem)
	}
	for i := range max(1, len(settings.ACMEDomains.Of(v))) {
		if i > 0 {
			c.ServerName = settings.ACMEDomains.Of(v)[i]
			if err := dial.WantOK(ctx, url, c); err != nil {
				warn(c.ServerName, "it is not served: "+err.Error())
				continue
			}
		}
		if leaf == nil { // behind a proxy
			break
		}
		if problem := certs.Problem(leaf, time.Now()); problem != "" {
			warn(c.ServerName, fmt.Sprintf("%s (valid until %s)", problem, leaf.NotAfter.UTC().Format(time.RFC3339)))
		}
	}
	return 0
}

// healthAddress is where the relay says whether it is ready. Whose certificate it has does not
// matter: this machine is asked, nothing is told.
func healthAddress(v settings.Values) (string, *tls.Config) {
	host, port, err := net.SplitHostPort(settings.Listen.Of(v))
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		host = "localhost"
	}
	c := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // nothing is told, and the answer is trusted with nothing
	if domains := settings.ACMEDomains.Of(v); len(domains) > 0 {
		c.ServerName = domains[0] // there is a certificate for no other name
	}
	scheme := "https"
	if config.TLSSourceOf(v) == config.NoTLS {
		scheme = "http"
	}
	return scheme + "://" + net.JoinHostPort(host, port) + "/readyz", c
}
