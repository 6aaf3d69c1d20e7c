package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/internal/util/textfile"
)

// routeTimeout is how long an attempt with one caller's settings may keep those of the others waiting.
const routeTimeout = 3 * time.Second

// Network is the part of an environment that decides how the relay is reached. A proxy's URL may hold a password.
type Network struct {
	HTTPSProxy, HTTPProxy, NoProxy string `json:",omitempty"`
	CertFile, CertDirs             string `json:",omitempty"`
}

func networkOf(environ []string) Network {
	e := cli.Env{Environ: environ}
	either := func(name string) string { return cmp.Or(e.Variable(name), e.Variable(strings.ToLower(name))) }
	dirs := filepath.SplitList(e.Variable("SSL_CERT_DIR"))
	for i := range dirs {
		dirs[i] = absolute(dirs[i])
	}
	return Network{
		HTTPSProxy: either("HTTPS_PROXY"), HTTPProxy: either("HTTP_PROXY"), NoProxy: either("NO_PROXY"),
		CertFile: absolute(e.Variable("SSL_CERT_FILE")), CertDirs: strings.Join(dirs, string(filepath.ListSeparator)),
	}
}

// absolute is for a path that the background process reads, in another working directory.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

func (n Network) proxy(target *url.URL) (*url.URL, error) {
	return (&httpproxy.Config{HTTPSProxy: n.HTTPSProxy, HTTPProxy: n.HTTPProxy, NoProxy: n.NoProxy}).ProxyFunc()(target)
}

// proxyFor returns the host and port of the proxy for a relay, or "" for a direct connection.
func (n Network) proxyFor(relay string) string {
	proxy, _ := n.proxy(healthURL(relay)) // a request reports the error
	if proxy == nil {
		return ""
	}
	return proxyHost(proxy)
}

// proxyHost names a proxy without its credentials. If those have an unescaped "/", "?" or "#", a part of them is
// parsed as the host.
func proxyHost(proxy *url.URL) string {
	if strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return "(its URL is malformed)"
	}
	return proxy.Host
}

func checkProxyAnswer(_ context.Context, proxy *url.URL, _ *http.Request, answer *http.Response) error {
	if answer.StatusCode != http.StatusOK {
		return &dial.ProxyError{Host: proxyHost(proxy), Status: answer.StatusCode}
	}
	return nil
}

// transport returns an HTTP transport with these proxy and certificate settings. The standard library would read them
// from the environment, and only once in a process.
func (n Network) transport(base *tls.Config) *http.Transport {
	t := &http.Transport{
		Proxy:                  func(r *http.Request) (*url.URL, error) { return n.proxy(r.URL) },
		OnProxyConnectResponse: checkProxyAnswer,
		TLSClientConfig:        base.Clone(), DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
	}
	if base.InsecureSkipVerify || (n.CertFile == "" && n.CertDirs == "") {
		return t
	}
	roots := x509.NewCertPool()
	if base.RootCAs != nil {
		roots = base.RootCAs.Clone()
	} else if system, err := x509.SystemCertPool(); err == nil {
		roots = system
	}
	files := []string{n.CertFile}
	for _, dir := range filepath.SplitList(n.CertDirs) {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	for _, file := range files {
		if pem, err := textfile.Read(file, textfile.MaxState); err == nil {
			roots.AppendCertsFromPEM(pem)
		}
	}
	t.TLSClientConfig.RootCAs = roots
	return t
}

// routes are the network settings with which the process may connect. The latest caller's come first. Those of
// the other open calls follow, so that one caller's wrong proxy cuts nobody else off.
type routes struct {
	mu sync.Mutex
	// latest is from the latest caller, lastWorking made the last connection, and own is from this process's
	// environment.
	latest, lastWorking, own Network
	open                     []Network
	// proxy is the host through which the last connection went, if any.
	proxy string
	// abort ends the attempt that is under way.
	abort context.CancelFunc
}

func newRoutes(own Network) *routes {
	return &routes{latest: own, lastWorking: own, own: own, abort: func() {}}
}

// enter adds the settings of a call, and reports whether they differ from those of the call before.
func (r *routes) enter(n Network) (differs bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	differs = n != r.latest
	if differs {
		r.abort()
	}
	r.latest = n
	r.open = append(r.open, n)
	return differs
}

func (r *routes) leave(n Network) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.open, n)
	r.open = slices.Delete(r.open, i, i+1)
	if len(r.open) > 0 {
		r.latest = r.open[len(r.open)-1]
	}
}

func (r *routes) lastProxy() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.proxy
}

// next returns the settings that have not failed yet, in the order to try them; if there are none, the error of
// the latest caller's.
func (r *routes) next(failed map[Network]error, abort context.CancelFunc) (left []Network, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.abort = abort
	for _, n := range slices.Backward(slices.Concat([]Network{r.own, r.lastWorking}, r.open, []Network{r.latest})) {
		if failed[n] == nil && !slices.Contains(left, n) {
			left = append(left, n)
		}
	}
	return left, failed[r.latest]
}

// router makes the request that opens a connection to the relay.
type router struct {
	routes *routes
	tls    *tls.Config
}

// RoundTrip tries each set of proxy and certificate settings until one gets a response. An attempt that a new caller
// has aborted does not count as failed.
func (t router) RoundTrip(req *http.Request) (*http.Response, error) {
	for failed := map[Network]error{}; req.Context().Err() == nil; {
		// A connection that was upgraded no longer depends on the context of its request.
		ctx, cancel := context.WithCancelCause(req.Context())
		left, err := t.routes.next(failed, func() { cancel(nil) })
		if len(left) == 0 {
			cancel(nil)
			return nil, err
		}
		transport := left[0].transport(t.tls)
		slow := time.AfterFunc(routeTimeout, func() { cancel(context.DeadlineExceeded) })
		if len(left) == 1 {
			slow.Stop()
		}
		resp, err := transport.RoundTrip(req.WithContext(ctx))
		slow.Stop()
		proxy := left[0].proxyFor(req.URL.String())
		if err == nil {
			t.routes.mu.Lock()
			t.routes.lastWorking = left[0]
			t.routes.proxy = proxy
			t.routes.mu.Unlock()
			return resp, nil
		}
		transport.CloseIdleConnections() // net/http goes on dialling for a request that has given up
		if ofProxy := dial.AsProxyError(err, proxy); ofProxy != nil {
			err = ofProxy
		}
		if !errors.Is(context.Cause(ctx), context.Canceled) {
			failed[left[0]] = err
		}
		cancel(nil)
	}
	return nil, context.Cause(req.Context())
}
