// Package doctor is `blindpost doctor`, which checks a relay or an AWS stack from outside and says how to fix what fails.
package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpproxy"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/shared/client/skald"
)

// doctorSettings are the flags of `blindpost doctor`.
type doctorSettings struct {
	relay    string
	aws      string // name of a stack
	region   string // of that stack; "" is that of the environment
	profile  string
	insecure bool
	ca       string
	noAuth   bool
	quick    bool
	json     bool
	timeout  time.Duration
	silence  time.Duration
	config   string
	proxies  httpproxy.Config // from the environment

	paired      bool           // the relay is the one that this computer is paired with
	storedRoots *x509.CertPool // the certificates that this pairing trusts; nil for the system's
}

const doctorAbout = `Checks a Skald relay from outside, step by step as an app does: DNS, TCP, TLS, HTTP,
WebSocket, challenge, authentication, and whether an idle connection survives --silence.
It suggests a fix for each failure. The exit status is 0 if all checks pass, else 1.
Without a URL, --aws or --config, it checks the relay that this computer is paired with.

It authenticates as a new agent, with keys made for this check, and has the relay delete that
agent's namespace at the end.

With --aws it looks at a deployment on AWS first, with the credentials of the environment: stack,
table, functions, queues, quotas, alarms, spending brake. It changes nothing. Then it fetches the web
app, checks each address of that stack, and tests it end to end with two new identities: pair, store,
drain, revoke. With closed admission only "blindpost aws verify" can do that.
It sends a burst of 50 unacknowledged messages, and reports how many the front reorders or
loses. On API Gateway that is a warning, which leaves the exit status 0. If the stack serves Aelos,
it checks that a false token is refused. Only "blindpost aws verify" runs an exchange of Agentknock.

With the settings of the relay (--config, and the BLINDPOST_ variables) it also asks the push
providers whether they accept the relay's credentials. It sends no push. Without --relay it does
only that.

It connects through the proxy in HTTPS_PROXY, unless the relay is on this computer or in NO_PROXY.`

// parseDoctor reads the flags. For --help it prints them to out and returns
// flag.ErrHelp.
func parseDoctor(args []string, out io.Writer) (doctorSettings, error) {
	var s doctorSettings
	f := s.flags()
	err := cli.ParseArgs(f, args)
	// An empty target, as from an unset variable, must not select the paired relay.
	namesTarget := f.NArg() > 0
	f.Visit(func(fl *flag.Flag) {
		namesTarget = namesTarget || slices.Contains([]string{"relay", "aws", "config"}, fl.Name)
	})
	if err == nil && s.relay == "" && (f.NArg() == 1 || strings.HasPrefix(f.Arg(1), "-")) {
		s.relay = f.Arg(0)
		err = cli.ParseArgs(f, f.Args()[1:])
	}
	if err == nil && f.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		cli.Help(out, f, "[--relay URL] [flags]", doctorAbout)
		return s, err
	case err != nil:
		return s, err
	case s.relay != "" && s.aws != "":
		return s, errors.New("--relay cannot be combined with --aws, which takes the address from the stack")
	case s.aws == "" && (s.region != "" || s.profile != ""):
		return s, errors.New("--region and --profile need --aws")
	case s.aws != "" && s.config != "":
		return s, errors.New("--config cannot be combined with --aws: the functions get their settings from the stack")
	case namesTarget && !s.hasTarget():
		return s, errNoRelay
	case s.timeout <= 0:
		return s, errors.New("--timeout must be positive")
	case s.silence < 0:
		return s, errors.New("--silence must not be negative")
	}
	if s.quick {
		s.silence = 0
	}
	return s, nil
}

func (s *doctorSettings) hasTarget() bool { return s.relay != "" || s.aws != "" || s.config != "" }

// Run checks a relay.
func Run(ctx context.Context, e cli.Env, args []string) int {
	s, err := parseDoctor(args, e.Stdout)
	if err == nil && !s.hasTarget() {
		err = s.usePairedRelay(e)
	}
	if err != nil {
		return cli.UsageStatus(e, "doctor", err)
	}
	s.proxies = proxySettings(e)
	switch {
	case s.aws != "":
		return runDoctorAWS(ctx, e, s)
	case s.relay == "":
		return runDoctorPush(ctx, e, s)
	}
	d, err := newDoctor(s)
	if err == nil && s.config != "" {
		err = d.alsoPush(e)
	}
	if err != nil {
		return cli.UsageStatus(e, "doctor", err)
	}
	r := report{env: e, json: s.json, relay: d.url.String(), allWell: relayIsWell}
	d.each = r.begin(r.relay)
	ok := d.examine(ctx)
	if d.found.unadmitted {
		r.allWell = closedVerdict(r.relay, s.paired)
	}
	return r.end(d.checks, ok)
}

// checkStatus is the outcome of a check.
type checkStatus string

const (
	checkOK      checkStatus = "ok"
	checkFailed  checkStatus = "failed"
	checkWarning checkStatus = "warning" // the exit status stays 0
	checkSkipped checkStatus = "skipped" // after a failed check, or because of a flag
)

// check is one line of the result.
type check struct {
	Name   string      `json:"name"`
	Status checkStatus `json:"status"`
	Detail string      `json:"detail"`
	// Advice is what to do about a failure or a warning.
	Advice string `json:"advice,omitempty"`

	cause error // why it has failed or is skipped, where a verdict depends on that
}

// Causes of checks.
var (
	errEarlierFailure  = errors.New("a check that this one needs has failed")
	errDeliveryUntried = errors.New("delivery was not tried")
	errAdmissionClosed = errors.New("admission is closed to the new agent that this check needs")
)

func (c check) because(cause error) check {
	c.cause = cause
	return c
}

// anyBecause reports whether one of the checks has this cause.
func anyBecause(checks []check, cause error) bool {
	return slices.ContainsFunc(checks, func(c check) bool { return errors.Is(c.cause, cause) })
}

func passed(format string, args ...any) check {
	return check{Status: checkOK, Detail: fmt.Sprintf(format, args...)}
}

func skipped(why string) check { return check{Status: checkSkipped, Detail: why} }

func failed(advice, format string, args ...any) check {
	return check{Status: checkFailed, Detail: fmt.Sprintf(format, args...), Advice: advice}
}

// doctor examines one relay.
type doctor struct {
	doctorSettings
	url   *url.URL
	proxy *url.URL // a forward proxy, or nil
	now   func() time.Time
	rand  io.Reader
	look  func(ctx context.Context, host string) ([]string, error)
	each  func(check) // is called with each check as it ends
	push  func(ctx context.Context, report func(name string, err error))

	// wrapTransport returns the transport to use in place of the given one.
	wrapTransport func(http.RoundTripper) http.RoundTripper

	// apiGateway says that the address is known to lead to API Gateway, whatever its host name.
	apiGateway bool
	// frameRole and accessLog are the names of the stack's resources, if they are known.
	frameRole, accessLog string
	knowsResources       bool // an empty name then means that the stack lacks the resource
	// admitted is the agent of all checks, if the caller has admitted one and will remove it. Otherwise each makes its own.
	admitted *skald.Identity

	checks []check
	found  findings
	// askedForCertificate says that the server has asked for a client certificate. net/http sets it from its own goroutines.
	askedForCertificate atomic.Bool
}

// newDoctor checks the settings.
func newDoctor(s doctorSettings) (*doctor, error) {
	u, err := dial.RelayURL(s.relay)
	if err != nil {
		return nil, err
	}
	d := &doctor{
		doctorSettings: s, url: u, push: func(context.Context, func(string, error)) {},
		now: time.Now, rand: rand.Reader, look: net.DefaultResolver.LookupHost, each: func(check) {},
		wrapTransport: func(t http.RoundTripper) http.RoundTripper { return t },
	}
	if d.proxy, err = proxyFor(s.proxies, u); err != nil {
		return nil, err
	}
	if d.found.roots, err = dial.CertPool(s.ca); err != nil {
		return nil, err
	}
	d.found.roots = cmp.Or(d.found.roots, s.storedRoots)
	return d, nil
}

// examine runs all checks and reports whether none has failed. A check whose
// prerequisite has failed is skipped.
func (d *doctor) examine(ctx context.Context) bool {
	defer func() {
		if d.found.conn != nil {
			d.found.conn.Close()
		}
		d.cleanUp(ctx)
	}()
	ok := true
	for _, step := range []struct {
		name  string
		needs bool // skipped once the checks are broken
		run   func(context.Context) check
	}{
		{"name", false, d.checkName},
		{"TCP", true, d.checkTCP},
		{"TLS", true, d.checkTLS},
		{"HTTP", true, d.checkHTTP},
		{"clock", false, d.checkClock},
		{"WebSocket", true, d.checkUpgrade},
		{"challenge", true, d.checkChallenge},
		{"authentication", true, d.checkAuth},
		{"round trip", true, d.checkPing},
		{"silence", true, d.checkSilence},
	} {
		c := skipped(becauseOfAbove).because(errEarlierFailure)
		if !step.needs || !d.found.broken {
			limit := d.timeout
			if step.name == "silence" {
				limit = d.silence + d.timeout
			}
			stepCtx, cancel := context.WithTimeout(ctx, limit)
			c = step.run(stepCtx)
			cancel()
		}
		if ctx.Err() != nil {
			c = failed("", "interrupted")
			d.found.broken = true
		}
		c.Name = step.name
		ok = ok && c.Status != checkFailed
		d.note(c)
	}
	return d.checkPush(ctx) && ok
}

// note records and prints a finished check.
func (d *doctor) note(c check) {
	d.checks = append(d.checks, c)
	d.each(c)
}

// newAgent returns the identity for a check.
func (d *doctor) newAgent() (*skald.Identity, error) {
	if d.admitted != nil {
		return d.admitted, nil
	}
	return skald.GenerateIdentity(d.rand)
}

// port is the port of the relay.
func (d *doctor) port() string {
	return cmp.Or(d.url.Port(), map[string]string{"ws": "80", "wss": "443"}[d.url.Scheme])
}

func (d *doctor) address() string { return net.JoinHostPort(d.url.Hostname(), d.port()) }

func (s *doctorSettings) flags() *flag.FlagSet {
	f := cli.NewFlags("doctor")
	f.StringVar(&s.relay, "relay", "", "`URL` of the relay, such as "+dial.DefaultRelay+"; a host alone is enough")
	f.StringVar(&s.aws, "aws", "", "name of a `stack` in your AWS account, such as Blindpost, instead of a relay")
	f.StringVar(&s.region, "region", "", "AWS `region` of that stack, overriding AWS_REGION or the profile")
	f.StringVar(&s.profile, "profile", "", "AWS `profile`, overriding AWS_PROFILE")
	f.BoolVar(&s.insecure, "insecure", false, "accept any certificate, such as a self-signed one")
	f.StringVar(&s.ca, "ca", "", "PEM `file` with a certificate to trust besides those of the system")
	f.BoolVar(&s.noAuth, "no-auth", false, "do not authenticate, so that the relay writes nothing")
	f.StringVar(&s.config, "config", "", "YAML `file` with the settings of the relay: check its push credentials")
	f.BoolVar(&s.quick, "quick", false, "skip the idle check, like --silence 0")
	f.BoolVar(&s.json, "json", false, "print one JSON object instead of lines")
	f.DurationVar(&s.timeout, "timeout", 10*time.Second, "`time` limit of each step")
	f.DurationVar(&s.silence, "silence", 35*time.Second, "`time` that an idle connection must survive: longer than the relay's --ping-interval; 0 skips this check")
	return f
}

// Flags are the flags of `blindpost doctor`.
func Flags() *flag.FlagSet { return new(doctorSettings).flags() }
