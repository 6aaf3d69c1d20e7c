package doctor

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// maxResponseBody is how much of an HTTP response is read, in bytes. The form of a login page may follow its styles.
const maxResponseBody = 64 << 10

// answer is an HTTP response that a check did not want.
type answer struct {
	status int
	// text has the status, and the relay's error or the target of a redirect.
	text string
	// fromRelay says that the relay has refused the handshake, so a proxy has let the request through.
	fromRelay  bool
	wantsLogin bool
	// loops says that the response redirects to the URL that was requested.
	loops bool
	// plainToTLS says that a proxy has forwarded the request as plain HTTP to a port that serves TLS.
	plainToTLS bool
}

// handshakeErrors are the codes with which the relay refuses a handshake. A proxy's errors may be JSON too.
var handshakeErrors = []string{"tls_required", "upgrade_required", "bad_handshake"}

func readAnswer(resp *http.Response) answer {
	a := answer{status: resp.StatusCode, text: terminal.SanitizeLine(resp.Status)}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBody)) // the headers say enough if the body is lost
	var said struct {
		Error   string `json:"error"`
		Message string `json:"message"`
	}
	if json.Unmarshal(body, &said) == nil && said.Error != "" {
		a.fromRelay = slices.Contains(handshakeErrors, said.Error)
		a.text += fmt.Sprintf(" (%.40s: %.200s)", terminal.SanitizeLine(said.Error), terminal.SanitizeLine(said.Message))
	} else if to := resp.Header.Get("Location"); to != "" {
		a.text += fmt.Sprintf(" (to %.200s)", terminal.SanitizeLine(to))
	}
	a.loops = redirectsToItself(resp)
	a.wantsLogin = !a.loops && wantsLogin(resp, body)
	a.plainToTLS = resp.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte(plainToTLSBody))
	return a
}

// plainToTLSBody is what net/http answers, with status 400, to plain HTTP on a port that serves TLS.
const plainToTLSBody = "Client sent an HTTP request to an HTTPS server"

func redirectsToItself(resp *http.Response) bool {
	to, err := resp.Location()
	return err == nil && isRedirect(resp.StatusCode) && normalURL(to) == normalURL(resp.Request.URL)
}

// normalURL spells a URL in one way, so that two of them can be compared.
func normalURL(u *url.URL) string {
	host := strings.TrimSuffix(strings.ToLower(u.Host), ":443")
	return httpScheme(u) + "://" + host + u.RequestURI()
}

// httpAnswer describes the answer of a server.
func httpAnswer(resp *http.Response) string { return readAnswer(resp).text }

var (
	loginPage = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)type=["']?password|<title>[^<]*\b(log|sign)[ -]?in\b`)
	})
	loginURL = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b((log|sign)[-_]?in|o?auth(2|orize)?|sso|saml|oidc)\b`)
	})
)

// wantsLogin reports whether a response asks for a login, which the relay itself never does on the paths that we check.
func wantsLogin(resp *http.Response, body []byte) bool {
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusProxyAuthRequired, http.StatusNetworkAuthenticationRequired:
		return true
	case http.StatusOK, http.StatusForbidden:
		return loginPage().Match(body)
	}
	to, err := resp.Location()
	return err == nil && isRedirect(resp.StatusCode) && leadsToLogin(resp.StatusCode, resp.Request.URL, to)
}

func isRedirect(status int) bool { return status/100 == 3 }

// leadsToLogin tells a redirect to a login page from one to the new address of a relay.
func leadsToLogin(status int, from, to *url.URL) bool {
	query, _ := url.QueryUnescape(to.RawQuery)
	path := strings.TrimSuffix(to.Path, "/")
	switch {
	case strings.Contains(query, from.Path), loginURL().MatchString(to.Path): // a login page is told where to return to
		return true
	case strings.HasSuffix(to.Path, from.Path), strings.HasSuffix(path, skald.DefaultPath):
		return false
	}
	isPermanent := status == http.StatusMovedPermanently || status == http.StatusPermanentRedirect
	// A registrar's forwarding of a domain may use 302, and drop the path.
	isOtherSite := to.Host != from.Host && path == "" && query == ""
	hasMoved := isPermanent || isOtherSite
	return !hasMoved || loginURL().MatchString(to.Host)
}

// The login or the certificate may be all that keeps others from using the relay, so the order matters.
const (
	exemptAdvice = " First check that the relay's setting admission is not open, or anybody could use it. Then exempt the relay from that "

	loginAdvice = "A proxy in front of the relay asks for a login, which apps and commands cannot give." + exemptAdvice + "login."

	clientCertificateAdvice = "A proxy in front of the relay asks for a client certificate, which apps and commands cannot give." +
		exemptAdvice + "requirement."
)

const plainToTLSAdvice = "A proxy sends plain HTTP to a relay that serves TLS. Start the relay with --behind-proxy and the proxy's address, " +
	"and without a certificate setting, so that it serves plain HTTP. Or make the proxy connect with HTTPS."

const redirectLoopAdvice = "The URL redirects to itself, which is a loop. Usually a CDN sends plain HTTP to a proxy that redirects HTTP to HTTPS. " +
	"Make the CDN connect with HTTPS. At Cloudflare, that is the encryption mode Full (strict) instead of Flexible."

// proxyProtocolAdvice is for a connection that the relay has not understood from its first byte.
const proxyProtocolAdvice = "If a load balancer sends the PROXY protocol, which the relay's log would say, turn that off."

// tlsConfig accepts any certificate, since checkTLS judges it, and notes whether the server asks for ours.
func (d *doctor) tlsConfig() *tls.Config {
	return &tls.Config{
		ServerName: d.url.Hostname(), InsecureSkipVerify: true, NextProtos: []string{"http/1.1"},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			d.askedForCertificate.Store(true)
			return new(tls.Certificate), nil
		},
	}
}

// orClientCertificate returns the advice for a connection that was closed. A server that requires a client certificate closes it
// during the handshake in TLS 1.2, and after it in TLS 1.3, when a reset may overtake its alert.
func (d *doctor) orClientCertificate(advice string) string {
	if d.askedForCertificate.Load() {
		return clientCertificateAdvice
	}
	return advice
}

// lacksClientCertificate reports whether a proxy has completed the handshake only to refuse the request, as nginx does.
// A server may also ask for a certificate that it does not require.
func (d *doctor) lacksClientCertificate(a answer) bool {
	const nginxNoCertificate = 496
	isRefusal := a.status == http.StatusBadRequest || a.status == http.StatusForbidden || a.status == nginxNoCertificate
	return d.askedForCertificate.Load() && isRefusal && !a.fromRelay
}
