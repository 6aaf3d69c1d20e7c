package daemon

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/shared/client/skald"
)

// maxReadinessAnswer is how many bytes of the answer of /readyz are read, with its headers.
const maxReadinessAnswer = 64 << 10

// RelayCheck is what a new connection shows of the relay. Its zero value says that no fault was seen.
type RelayCheck struct {
	// CertificateFault says why the relay's certificate is refused.
	CertificateFault string
	// NotReady says that the relay has answered that it is not ready.
	NotReady bool
}

// CheckRelay makes one new TLS connection to the relay, and asks there whether it is ready. The background process
// cannot tell, because its connection outlives both the certificate that it began with and the room on the relay's disk.
//
// It reports no fault if it learns nothing: a caller in a sandbox may have no network, although the background process and
// the phones do. It does not try if the certificate is not checked, or if the relay is not reached directly.
func (c Client) CheckRelay(ctx context.Context, wait time.Duration) RelayCheck {
	conf, trust, isDirect := c.directTLS()
	if !isDirect {
		return RelayCheck{}
	}
	relay := ipc.HealthURL(conf.Relay)
	dialer := tls.Dialer{Config: ipc.NetworkOf(c.environ).Transport(trust).TLSClientConfig}
	ctx, cancel := context.WithTimeout(ctx, min(wait, ipc.ProbeTimeout))
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(relay.Hostname(), cmp.Or(relay.Port(), "443")))
	if err != nil {
		return RelayCheck{CertificateFault: certificateFault(err, conf.Settings)}
	}
	defer conn.Close()
	page, hasPage := readinessURL(conf.Relay)
	return RelayCheck{NotReady: hasPage && dial.IsNotReady(askReadiness(ctx, conn, page))}
}

// certificateFault explains a failed handshake if the background process would fail too, and otherwise returns "".
func certificateFault(err error, s statefile.Settings) string {
	if _, isRefused := errors.AsType[*tls.CertificateVerificationError](err); !isRefused {
		return ""
	}
	untrusted := dial.ExplainUntrusted(err)
	// If a caller with SSL_CERT_FILE has paired, the background process reconnects with that file, which this caller may lack.
	if untrusted != "" && s.CA == "" {
		return ""
	}
	return cmp.Or(untrusted, dial.Explain(err))
}

// readinessURL returns the address of a relay's /readyz, which API Gateway does not have.
func readinessURL(relay string) (_ *url.URL, exists bool) {
	u, err := url.Parse(relay)
	if err != nil || strings.Contains(u.Hostname(), ".execute-api.") {
		return nil, false
	}
	page := ipc.HealthURL(relay)
	page.Path = "/readyz"
	// A proxy that puts a prefix before the endpoint puts it before this page too.
	if prefix, isBelow := strings.CutSuffix(u.Path, skald.DefaultPath); isBelow {
		page.Path = prefix + page.Path
	}
	return page, true
}

// askReadiness gets a page on an open connection, and returns the result of [dial.CheckAnswer].
func askReadiness(ctx context.Context, conn net.Conn, page *url.URL) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	req := &http.Request{Method: http.MethodGet, URL: page, Close: true}
	if err := req.Write(conn); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxReadinessAnswer)), req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return dial.CheckAnswer(resp)
}

// directTLS returns the settings of a relay that this computer reaches by verified TLS, without a proxy or a local socket.
func (c Client) directTLS() (_ statefile.Config, _ *tls.Config, isDirect bool) {
	p, err := c.place()
	if err != nil {
		return statefile.Config{}, nil, false
	}
	conf, err := p.LoadConfig()
	if err != nil || conf.Insecure || ipc.HealthURL(conf.Relay).Scheme != "https" {
		return statefile.Config{}, nil, false
	}
	hasProxy := conf.Proxy != "" || ipc.NetworkOf(c.environ).ProxyFor(conf.Relay) != ""
	own, _ := localrelay.Load(cli.Env{Environ: c.environ})
	if hasProxy || own.URL == conf.Relay {
		return statefile.Config{}, nil, false
	}
	trust, err := conf.TLS()
	return conf, trust, err == nil
}
