package dial

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// ProxyError says that a proxy is down or has refused. It does not unwrap, so that its cause is not taken for the relay's.
type ProxyError struct {
	// Host is without the proxy's credentials.
	Host string
	// Status is the proxy's answer to CONNECT. Without an answer there is a Cause.
	Status int
	Cause  error
}

func (e *ProxyError) Error() string {
	proxy := "the proxy " + terminal.SanitizeLine(e.Host)
	status := strings.TrimSpace(fmt.Sprint("HTTP status ", e.Status, " ", http.StatusText(e.Status)))
	switch {
	case e.Status >= http.StatusInternalServerError:
		return fmt.Sprintf("%s cannot connect to it (%s)", proxy, status)
	case e.Status != 0:
		return fmt.Sprintf("%s refuses the connection (%s)", proxy, status)
	case Is(e.Cause, syscall.ECONNREFUSED):
		return "nothing is listening at the address of " + proxy
	case isCertificateError(e.Cause):
		return "the certificate of " + proxy + issuedBy(e.Cause) + " is not accepted: " + terminal.SanitizeLine(e.Cause.Error())
	}
	return proxy + " has failed: " + Explain(e.Cause)
}

// AsProxyError returns the failure of a proxy in an error of package http, or nil. If host is empty, the proxy is named
// by the address in the error.
func AsProxyError(err error, host string) *ProxyError {
	if known, ok := errors.AsType[*ProxyError](err); ok {
		return known
	}
	failed, ok := errors.AsType[*net.OpError](err)
	if !ok || (failed.Op != "proxyconnect" && failed.Op != "socks connect") {
		return nil
	}
	if host == "" {
		host = "in HTTPS_PROXY"
		if dialed, ok := errors.AsType[*net.OpError](failed.Err); ok && dialed.Addr != nil {
			host = dialed.Addr.String()
		}
	}
	return &ProxyError{Host: host, Cause: failed.Err}
}
