package doctor

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"

	"blindpost/cmd/blindpost/internal/cli"
)

// proxyPorts are the kinds of forward proxy that net/http knows, with their default ports.
var proxyPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

// maxProxyResponse is how long a proxy's answer to CONNECT may be, in bytes.
const maxProxyResponse = 64 << 10

// proxySettings reads the variables that our clients read through net/http.
func proxySettings(e cli.Env) httpproxy.Config {
	either := func(name string) string { return cmp.Or(e.Variable(name), e.Variable(strings.ToLower(name))) }
	return httpproxy.Config{HTTPSProxy: either("HTTPS_PROXY"), HTTPProxy: either("HTTP_PROXY"), NoProxy: either("NO_PROXY")}
}

// proxyFor returns the forward proxy for a relay, with its port; nil for none. No error quotes the
// variable, which may hold a password.
func proxyFor(c httpproxy.Config, relay *url.URL) (*url.URL, error) {
	u, err := c.ProxyFunc()(&url.URL{Scheme: httpScheme(relay), Host: relay.Host})
	if err != nil || u == nil {
		return nil, err
	}
	if proxyPorts[u.Scheme] == "" || u.Hostname() == "" || strings.HasPrefix(u.Path, "//") {
		return nil, errors.New("the proxy in HTTPS_PROXY or HTTP_PROXY must be a URL such as http://proxy.example:3128, or one with https:// or socks5://")
	}
	return &url.URL{Scheme: u.Scheme, User: u.User, Host: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), proxyPorts[u.Scheme]))}, nil
}

func httpScheme(relay *url.URL) string { return strings.Replace(relay.Scheme, "ws", "http", 1) }

// dial connects to the relay, through the proxy if there is one. net/http could do that, but it
// would give the TLS check no connection, and would trust any certificate of an https:// proxy
// because we ask it to for the relay.
func (d *doctor) dial(ctx context.Context) (net.Conn, error) {
	switch {
	case d.proxy == nil:
		return new(net.Dialer).DialContext(ctx, "tcp", d.address())
	case strings.HasPrefix(d.proxy.Scheme, "socks5"):
		socks, err := proxy.FromURL(d.proxy, proxy.Direct)
		if err != nil {
			return nil, err
		}
		return socks.(proxy.ContextDialer).DialContext(ctx, "tcp", d.address())
	}
	var dialer proxy.ContextDialer = new(net.Dialer)
	if d.proxy.Scheme == "https" {
		dialer = &tls.Dialer{Config: &tls.Config{RootCAs: d.found.roots, InsecureSkipVerify: d.insecure}}
	}
	nc, err := dialer.DialContext(ctx, "tcp", d.proxy.Host)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	err = tunnel(nc, d.address(), d.proxy.User)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return nc, nil
}

// proxyRefusal is the status with which a proxy has refused a tunnel.
type proxyRefusal int

func (r proxyRefusal) Error() string {
	return fmt.Sprintf("it answers %d %s", int(r), http.StatusText(int(r)))
}

// tunnel asks an HTTP proxy to connect nc to an address. We speak first in the tunnel, so the
// buffer reads nothing of it.
func tunnel(nc net.Conn, address string, user *url.Userinfo) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(nc); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(nc, maxProxyResponse)), req) //nolint:bodyclose // the body is the tunnel
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return proxyRefusal(resp.StatusCode)
	}
	return nil
}

// proxyFailure explains why there is no connection through the proxy.
func (d *doctor) proxyFailure(err error) check {
	advice := "Is HTTPS_PROXY right, and is the proxy running? To connect without it, put the relay's host into NO_PROXY."
	switch status, _ := errors.AsType[proxyRefusal](err); {
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized: // Tinyproxy answers a wrong password with 401
		advice = "The proxy requires a user name and password: HTTPS_PROXY=http://USER:PASSWORD@" + d.proxy.Host
	case status >= http.StatusInternalServerError:
		advice = "The proxy cannot reach the relay. Is the relay running? Are its name and port right?"
	case status != 0:
		advice = "The proxy does not allow this host or port; many allow only port 443. Ask its operator, or put the relay's host into NO_PROXY."
	}
	return d.broke(advice, "no connection to %s through the proxy %s: %s", d.address(), d.proxy.Host, plainError(err))
}
