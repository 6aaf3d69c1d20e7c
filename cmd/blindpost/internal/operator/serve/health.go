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
	"slices"
	"syscall"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// healthTimeout is how long the relay may take to say that it is ready.
const healthTimeout = 5 * time.Second

// HealthFlags are the flags of `blindpost health`: those of serve, and --json.
func HealthFlags() *flag.FlagSet {
	f := config.Flags()
	f.Bool("json", false, "print one JSON object instead of lines")
	return f
}

// health is the output of --json.
type health struct {
	Ready    bool     `json:"ready"`
	Error    string   `json:"error,omitempty"`
	Warnings []string `json:"warnings"`
}

// RunHealth asks the relay that runs here with the same settings whether it is ready, for
// the health check of a container that has no other program.
func RunHealth(ctx context.Context, e cli.Env, args []string) int {
	own := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--json" || arg == "-json" })
	v, err := parseSettings("health", own, e.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(e.Stdout, "\nhealth takes these settings to find the relay, and also:")
		cli.HelpFlag(e.Stdout, HealthFlags().Lookup("json"))
	}
	if err != nil {
		return cli.UsageStatus(e, "health", err)
	}
	var warnings []string
	if len(own) == 0 && len(v.Told(settings.Binary)) == 0 {
		warnings, err = askHealthOrInstalled(ctx, e, v, installedSettings)
	} else {
		warnings, err = askHealth(ctx, v)
	}
	if len(own) < len(args) {
		h := health{Ready: err == nil, Warnings: append([]string{}, warnings...)}
		if err != nil {
			h.Error = err.Error()
		}
		err = errors.Join(err, escape.PrintJSON(e.Stdout, h))
	} else if err == nil {
		fmt.Fprintln(e.Stdout, "ready")
	}
	for _, w := range warnings {
		fmt.Fprintln(e.Stderr, "blindpost health: warning:", escape.Line(w))
	}
	if err != nil {
		return cli.Fail(e, "health", err)
	}
	return 0
}

// askHealthOrInstalled is askHealth, which goes on to the relay of a settings file if nothing listens at the address of v.
func askHealthOrInstalled(ctx context.Context, e cli.Env, v settings.Values, file string) ([]string, error) {
	warnings, err := askHealth(ctx, v)
	if !dial.Is(err, syscall.ECONNREFUSED) {
		return warnings, err
	}
	installed, found, fileErr := installedRelay(e, v, file)
	if !found {
		return nil, errors.Join(err, fileErr)
	}
	return askHealth(ctx, installed)
}

// askHealth returns an error if the relay is not ready, and else what is wrong with its certificates.
func askHealth(ctx context.Context, v settings.Values) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	url, c := healthAddress(v)
	var leaf *x509.Certificate
	c.VerifyConnection = func(s tls.ConnectionState) error {
		leaf = s.PeerCertificates[0]
		return nil
	}
	if err := dial.WantOK(ctx, url, c); err != nil {
		if dial.IsUnavailable(err) { // anybody may ask, so the answer has no cause
			err = fmt.Errorf("%w; its log names the cause, such as a full disk", err)
		}
		return nil, fmt.Errorf("the relay at %s is not ready: %w", settings.Listen.Of(v), err)
	}
	// Only warnings: a supervisor answers a failure with a restart, which renews nothing sooner
	// and forgets the back-off.
	warn := func(name, problem string) {
		warnings = append(warnings, cmp.Or(name, settings.Listen.Of(v))+": "+problem)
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
	return warnings, nil
}

// healthAddress returns the URL of the readiness check, and a TLS configuration that accepts any
// certificate, because the request stays on this machine and carries no secret.
func healthAddress(v settings.Values) (string, *tls.Config) {
	host, port, err := net.SplitHostPort(settings.Listen.Of(v))
	if ip := net.ParseIP(host); err == nil && (host == "" || ip.IsUnspecified()) {
		host = "localhost"
	}
	c := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the request is local and carries no secret
	if domains := settings.ACMEDomains.Of(v); len(domains) > 0 {
		c.ServerName = domains[0] // there is a certificate for no other name
	}
	scheme := "https"
	if config.TLSSourceOf(v) == config.NoTLS {
		scheme = "http"
	}
	return scheme + "://" + net.JoinHostPort(host, port) + "/readyz", c
}
