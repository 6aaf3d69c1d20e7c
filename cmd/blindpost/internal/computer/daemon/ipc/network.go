package ipc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/internal/util/textfile"
)

// Network is the part of an environment that decides how the relay is reached. A proxy's URL may hold a password.
type Network struct {
	HTTPSProxy, HTTPProxy, NoProxy string `json:",omitempty"`
	CertFile, CertDirs             string `json:",omitempty"`
}

// NetworkOf reads the proxy and certificate settings of an environment.
func NetworkOf(environ []string) Network {
	e := cli.Env{Environ: environ}
	either := func(name string) string { return cmp.Or(e.Variable(name), e.Variable(strings.ToLower(name))) }
	dirs := filepath.SplitList(e.Variable("SSL_CERT_DIR"))
	for i := range dirs {
		dirs[i] = Absolute(dirs[i])
	}
	return Network{
		HTTPSProxy: either("HTTPS_PROXY"), HTTPProxy: either("HTTP_PROXY"), NoProxy: either("NO_PROXY"),
		CertFile: Absolute(e.Variable("SSL_CERT_FILE")), CertDirs: strings.Join(dirs, string(filepath.ListSeparator)),
	}
}

// Absolute is for a path that the background process reads, in another working directory.
func Absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

func (n Network) proxy(target *url.URL) (*url.URL, error) {
	return (&httpproxy.Config{HTTPSProxy: n.HTTPSProxy, HTTPProxy: n.HTTPProxy, NoProxy: n.NoProxy}).ProxyFunc()(target)
}

// ProxyFor returns the host and port of the proxy for a relay, or "" for a direct connection.
func (n Network) ProxyFor(relay string) string {
	proxy, _ := n.proxy(HealthURL(relay)) // a request reports the error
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

// Transport returns an HTTP transport with these proxy and certificate settings. The standard library would read them
// from the environment, and only once in a process. Its connections send no TCP keep-alive probes, because the only one
// that lasts is that of the Skald client, which has its own pings.
func (n Network) Transport(base *tls.Config) *http.Transport {
	t := &http.Transport{
		Proxy:                  func(r *http.Request) (*url.URL, error) { return n.proxy(r.URL) },
		OnProxyConnectResponse: checkProxyAnswer,
		DialContext:            (&net.Dialer{KeepAlive: -1}).DialContext,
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
		if pem, err := textfile.ReadBytes(file, textfile.MaxState); err == nil {
			pem, _ = textfile.ToUTF8(pem) // like package x509, trust a system's bundle whatever is in its comments
			roots.AppendCertsFromPEM(pem)
		}
	}
	t.TLSClientConfig.RootCAs = roots
	return t
}
