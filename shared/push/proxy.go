package push

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
)

// tunnelRefusal is the status with which a forward proxy has answered CONNECT.
type tunnelRefusal int

func (r tunnelRefusal) Error() string {
	return strings.TrimSpace(fmt.Sprint("HTTP status ", int(r), " ", http.StatusText(int(r))))
}

// checkTunnel keeps the status of a refused CONNECT, of which net/http reports only the proxy's own text.
func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
	if res.StatusCode != http.StatusOK {
		return tunnelRefusal(res.StatusCode)
	}
	return nil
}

// proxyError says that a request has failed at the forward proxy, before it reached the provider.
type proxyError struct {
	error
	// name is how the operator's advice refers to the proxy. It has no credentials.
	name string
}

func (e *proxyError) Unwrap() error { return e.error }

// Timeout is called by url.Error, which does not unwrap.
func (e *proxyError) Timeout() bool {
	cause, ok := errors.AsType[net.Error](e.error)
	return ok && cause.Timeout()
}

// explain returns the Reason and the Advice of a Failure. Every member of a namespace can read the
// reason, so only the advice has the proxy's address.
func (e *proxyError) explain() (reason, advice string) {
	const orNoProxy = ", or list the push service in NO_PROXY"
	status, refused := errors.AsType[tunnelRefusal](e.error)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](e.error)
	switch {
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized: // Tinyproxy answers a wrong password with 401
		return "the relay's proxy answers " + status.Error(), "check the user name and password of " + e.name
	case status >= http.StatusInternalServerError:
		return "the relay's proxy answers " + status.Error(), "check that " + e.name + " can reach the push service"
	case refused:
		return "the relay's proxy answers " + status.Error(), "allow the push service at " + e.name + orNoProxy
	case untrusted:
		return "the certificate of the relay's proxy is not trusted", "add the issuer of " + e.name + " to this machine's root certificates"
	case isProxyDial(e.error):
		return "the relay's proxy cannot be reached", "check that " + e.name + " is running" + orNoProxy
	}
	return "the relay's proxy has not opened the connection", "check the log of " + e.name + orNoProxy
}

// isProxyDial reports whether net/http has failed to connect to the proxy itself.
func isProxyDial(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "proxyconnect"
}

// proxyName names a proxy by its address. If a password has an unescaped "/", "?" or "#", the URL's
// host is really the user name and the start of that password, so it is left out.
func proxyName(proxy *url.URL) string {
	if strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return "the proxy in HTTPS_PROXY (whose password must be percent-encoded)"
	}
	return "the proxy " + proxy.Host + " (HTTPS_PROXY)"
}

// roundTrip sends a request, and returns a *proxyError if it fails at the transport's proxy.
func roundTrip(t *http.Transport, r *http.Request) (*http.Response, error) {
	if t.Proxy == nil {
		return t.RoundTrip(r)
	}
	proxy, err := t.Proxy(r)
	if err != nil || proxy == nil {
		return t.RoundTrip(r)
	}
	// A proxy that hangs up instead of answering CONNECT gives the same EOF as a provider that hangs
	// up later. Only the request's progress tells them apart.
	var tunneled atomic.Bool
	trace := &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { tunneled.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			if err != nil { // with the provider, unless isProxyDial
				tunneled.Store(true)
			}
		},
	}
	res, err := t.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err == nil || r.Context().Err() != nil {
		return res, err
	}
	if isProxyDial(err) || !tunneled.Load() {
		return nil, &proxyError{error: err, name: proxyName(proxy)}
	}
	return nil, err
}
