package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// CheckCertificate makes one new TLS handshake with the relay, and returns an error if its certificate is refused. The
// background process cannot tell, because its connection outlives the certificate that it began with.
//
// It returns nil if it learns nothing: a caller in a sandbox may have no network, although the background process and
// the phones do. It does not try if the certificate is not checked, or if the relay is not reached directly.
func (c Client) CheckCertificate(ctx context.Context, wait time.Duration) error {
	conf, trust, isDirect := c.directTLS()
	if !isDirect {
		return nil
	}
	relay := healthURL(conf.Relay)
	dialer := tls.Dialer{Config: networkOf(c.environ).transport(trust).TLSClientConfig}
	ctx, cancel := context.WithTimeout(ctx, min(wait, probeTimeout))
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(relay.Hostname(), cmp.Or(relay.Port(), "443")))
	if err == nil {
		_ = conn.Close()
	}
	if _, isRefused := errors.AsType[*tls.CertificateVerificationError](err); isRefused {
		return errors.New(cmp.Or(dial.ExplainUntrusted(err), dial.Explain(err)))
	}
	return nil
}

// directTLS returns the settings of a relay that this computer reaches by verified TLS, without a proxy or a local socket.
func (c Client) directTLS() (_ config, _ *tls.Config, isDirect bool) {
	p, err := c.place()
	if err != nil {
		return config{}, nil, false
	}
	conf, err := p.loadConfig()
	if err != nil || conf.Insecure || healthURL(conf.Relay).Scheme != "https" {
		return config{}, nil, false
	}
	hasProxy := conf.Proxy != "" || networkOf(c.environ).proxyFor(conf.Relay) != ""
	own, _ := localrelay.Load(cli.Env{Environ: c.environ})
	if hasProxy || own.URL == conf.Relay {
		return config{}, nil, false
	}
	trust, err := conf.TLS()
	return conf, trust, err == nil
}
