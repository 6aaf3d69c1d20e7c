package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/shared/client/skald"
)

// findings holds the results that later checks need from earlier ones.
type findings struct {
	// broken says that later checks cannot run.
	broken bool
	roots  *x509.CertPool // nil is the system's
	date   string         // Date header of the relay
	dateAt time.Time      // when it came
	conn   *skald.Conn
	nonce  []byte // of the challenge
	// unadmitted says that admission control has refused the new agent, and closed conn.
	unadmitted bool
	// unanswered says that the relay has sent its challenge, but one of our frames has not reached it intact.
	unanswered bool
	// agents are those of ours that the relay knows, until cleanUp.
	agents []*skald.Identity
}

// broke returns a failed check, and causes the checks that depend on it to be skipped.
func (d *doctor) broke(advice, format string, args ...any) check {
	d.found.broken = true
	return failed(advice, format, args...)
}

// negativeCacheAdvice explains why a name can stay unknown after its record is written.
const negativeCacheAdvice = "A resolver can remember for an hour that the record was missing."

func (d *doctor) checkName(ctx context.Context) check {
	host := d.url.Hostname()
	if d.proxy != nil {
		return skipped("the proxy " + d.proxy.Host + " looks it up")
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return passed("%s is an IP address, so there is nothing to look up", host)
	}
	addrs, err := d.look(ctx, host)
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns) && dns.IsNotFound:
		return d.broke("Check the spelling. If the name is new, its DNS record (A or AAAA) may be missing. "+negativeCacheAdvice,
			"there is no host %s", terminal.SanitizeLine(host)).because(err)
	case err != nil:
		return d.broke("Is this computer online? Can it look up other names?", "%s cannot be looked up: %s", terminal.SanitizeLine(host), plainError(err))
	}
	return passed("%s is %s", terminal.SanitizeLine(host), strings.Join(addrs, ", "))
}

func (d *doctor) checkTCP(ctx context.Context) check {
	begin := d.now()
	nc, err := d.dial(ctx)
	switch {
	case err != nil && d.proxy != nil:
		return d.proxyFailure(err)
	case dial.Is(err, syscall.ECONNREFUSED):
		advice := "The host is reachable, but nothing listens on this port. Is the relay running? Is the port right?"
		if dial.IsLoopback(d.url.Hostname()) {
			advice = "Nothing is listening on this port. Start the relay: `blindpost serve`. Is the port right?"
		}
		return d.broke(advice, "%s refuses the connection", d.address())
	case dial.Is(err, syscall.EHOSTUNREACH), dial.Is(err, syscall.ENETUNREACH):
		return d.broke("Is this computer online? Does it have IPv6, if the relay has only an IPv6 address?", "no route to %s: %s", d.address(), plainError(err))
	case isTimeout(err):
		return d.broke("A firewall or router on the way may drop connections to this port, or the computer may be off.",
			"%s does not answer within %v", d.address(), d.timeout)
	case err != nil:
		return d.broke("Is a firewall on this computer blocking it?", "no connection to %s: %s", d.address(), plainError(err))
	}
	defer nc.Close()
	if d.proxy != nil {
		return passed("connected to %s through the proxy %s in %s", d.address(), d.proxy.Host, span(d.now().Sub(begin)))
	}
	return passed("connected to %s in %s", nc.RemoteAddr(), span(d.now().Sub(begin)))
}

func (d *doctor) checkTLS(ctx context.Context) check {
	if d.url.Scheme == "ws" && dial.IsLoopback(d.url.Hostname()) {
		return skipped("a trial on this computer (--try-listen) has no TLS")
	}
	if d.url.Scheme == "ws" {
		return failed("Use wss://. A relay requires TLS, because otherwise anybody on the network could see who talks to whom.",
			"the URL begins with ws://: no TLS")
	}
	nc, err := d.dial(ctx)
	if err != nil {
		return d.broke("Try again. If it happens often, the network is dropping connections, or the relay is overloaded.", "the second connection failed: %s", plainError(err))
	}
	defer nc.Close()
	// The certificate is checked below (certificateProblem), to say more than that the handshake
	// failed.
	c := tls.Client(nc, d.tlsConfig())
	err = c.HandshakeContext(ctx)
	if isTimeout(err) {
		return d.broke("The server accepts the connection but does not respond. Is this the port for clients? Is a proxy waiting for a relay that is not running?",
			"no TLS within %v", d.timeout)
	}
	if err != nil {
		return d.broke(d.orClientCertificate(tlsAdvice(err, d.url.Hostname())), "no TLS: %s", plainError(err))
	}
	state := c.ConnectionState()
	leaf := state.PeerCertificates[0]
	detail := fmt.Sprintf("%s; certificate for %s, issued by %s, valid until %s", tls.VersionName(state.Version),
		terminal.SanitizeLine(dial.CertNames(leaf)), terminal.SanitizeLine(cmp.Or(leaf.Issuer.String(), "an unnamed issuer")), leaf.NotAfter.UTC().Format("2006-01-02"))
	if problem, advice := d.certificateProblem(state.PeerCertificates); problem != "" {
		if d.insecure {
			return passed("%s; %s, accepted because of --insecure", detail, problem)
		}
		// The other checks go on, not trusting it: more may be wrong.
		return failed(advice, "%s; %s", detail, problem)
	}
	if left := leaf.NotAfter.Sub(d.now()); left < certRenewal && certs.EndsSoon(leaf, d.now()) {
		return failed("The certificate was not renewed in time: check the log of the program that renews it. Clients will refuse the relay once it expires.",
			"%s; it expires in %d days", detail, int(left.Hours()/24))
	}
	return passed("%s; trusted", detail)
}

// certRenewal is when a certificate should have been renewed, unless its whole life is short: a
// healthy one for six days is renewed with two days left.
const certRenewal = 3 * 24 * time.Hour

// certificateProblem says what is wrong with a certificate, "" if nothing is.
func (d *doctor) certificateProblem(chain []*x509.Certificate) (problem, advice string) {
	leaf := chain[0]
	pool := x509.NewCertPool()
	for _, c := range chain[1:] {
		pool.AddCert(c)
	}
	now := d.now()
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Sprintf("it expired %s ago", days(now.Sub(leaf.NotAfter))),
			"Renew the certificate, and set up automatic renewal."
	case now.Before(leaf.NotBefore):
		return "it is not valid yet", "Check this computer's clock. If it is right, the certificate was issued for the future."
	case leaf.VerifyHostname(d.url.Hostname()) != nil:
		return "it is for another name",
			"Use the name that the certificate is for, or get one for this name. If the relay is behind a proxy, the proxy may show the wrong one."
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: d.found.roots, Intermediates: pool, CurrentTime: now, DNSName: d.url.Hostname()})
	if err == nil {
		return "", ""
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); !ok {
		return plainError(err), "Get another certificate."
	}
	if leaf.CheckSignatureFrom(leaf) == nil || leaf.Issuer.String() == leaf.Subject.String() {
		return "the certificate is self-signed", "For a relay of your own on this computer that is normal: use --insecure, or --ca with its certificate " +
			"(blindpost-data/" + certs.Folder + "/" + certs.SelfSignedPublic + ").\nFor others: get a certificate, for instance with `blindpost serve --acme-domain`."
	}
	return "its issuer is not trusted on this computer",
		"Does the relay send the whole chain, including the intermediate certificates? If the issuer is your own, use --ca."
}

// tlsAdvice tells what a failed handshake may mean.
func tlsAdvice(err error, host string) string {
	var header tls.RecordHeaderError
	switch {
	case errors.As(err, &header):
		return "This port does not speak TLS. Is it the port for clients? If a proxy terminates TLS, use its port."
	case strings.Contains(err.Error(), "internal error"), strings.Contains(err.Error(), "unrecognized name"):
		return "The relay has no certificate for " + terminal.SanitizeLine(host) + ". Is this the name it was set up for?"
	}
	return "Is this the port for clients? Check the relay's log. " + proxyProtocolAdvice
}

// client is an HTTP client for this relay only. checkTLS has checked the certificate.
func (d *doctor) client() *http.Client {
	return &http.Client{
		Transport: d.wrapTransport(&http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return d.dial(ctx) },
			TLSClientConfig:   d.tlsConfig(),
		}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// plainError is the innermost message of an error, for people.
func plainError(err error) string {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return terminal.SanitizeLine(err.Error())
		}
		err = inner
	}
}

func isTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || (errors.As(err, &t) && t.Timeout())
}

func days(d time.Duration) string { return terminal.Plural(int(d.Hours()/24), "day") }

// span formats a short duration with about three significant digits.
func span(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	}
	return d.Round(10 * time.Millisecond).String()
}
