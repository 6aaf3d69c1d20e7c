package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"golang.org/x/net/netutil"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// challengeAnswer is what the authority expects to find while it validates a domain.
type challengeAnswer struct {
	domain    *domain
	challenge acme.Challenge
	cert      *tls.Certificate // for TLS-ALPN-01
}

var errNoChallenge = errors.New("no TLS-ALPN-01 challenge is in progress for this domain")

func (a *acmeCertificates) answerTLS(d *domain) (*tls.Certificate, error) {
	if c := a.answer.Load(); c != nil && c.domain == d && c.cert != nil {
		return c.cert, nil
	}
	return nil, errNoChallenge
}

// answerHTTP answers HTTP-01, and redirects other requests to https.
func (a *acmeCertificates) answerHTTP(w http.ResponseWriter, r *http.Request) {
	host := (&url.URL{Host: r.Host}).Hostname()
	switch c := a.answer.Load(); {
	case c != nil && c.domain == a.find(host) && r.URL.Path == c.challenge.HTTP01ResourcePath():
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, c.challenge.KeyAuthorization) // the authority reports what it did not get
	case strings.HasPrefix(r.URL.Path, "/.well-known/acme-challenge/"):
		http.NotFound(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		http.Error(w, "Use HTTPS", http.StatusBadRequest)
	default:
		host = strings.TrimSuffix(net.JoinHostPort(host, ""), ":") // with brackets for IPv6
		http.Redirect(w, r, "https://"+host+r.URL.RequestURI(), http.StatusFound)
	}
}

// maxHTTP01Conns is how many connections the listener for HTTP-01 takes at a time: a flood there
// takes no descriptor from clients.
const maxHTTP01Conns = 64

// serveHTTP01 answers the authority's challenges on a listener of their own until ctx ends, if
// one is set, and sends everybody else to https.
func (a *acmeCertificates) serveHTTP01(ctx context.Context, v settings.Values) error {
	if settings.ACMEHTTPListen.Of(v) == "" {
		return nil
	}
	l, err := config.Listen(v, settings.ACMEHTTPListen)
	if err != nil {
		return err
	}
	const timeout = 5 * time.Second
	srv := &http.Server{
		Handler:     http.HandlerFunc(a.answerHTTP),
		ReadTimeout: timeout, WriteTimeout: timeout, IdleTimeout: timeout,
		MaxHeaderBytes: 8 << 10, ErrorLog: slog.NewLogLogger(a.log.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = srv.Close() })
	go func() {
		if err := srv.Serve(netutil.LimitListener(l, maxHTTP01Conns)); err != nil && !errors.Is(err, http.ErrServerClosed) {
			a.log.Error("the listener for HTTP-01 stopped", "error", err)
		}
	}()
	return nil
}
