package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"time"

	"blindpost/cmd/blindpost/internal/config"
	"blindpost/shared/metrics"
	"blindpost/shared/settings"
)

const (
	// certWarning is how long before its end a certificate is worth a word. Whatever renews it
	// has done so by then: certificates of 90 days are renewed when 30 are left, those of six
	// days when two or three are left.
	certWarning = 7 * 24 * time.Hour
	certEvery   = 24 * time.Hour
	// certRetry is the first pause after a certificate could not be fetched, each further one is
	// twice as long. Let's Encrypt takes five failures an hour.
	certRetry, certRetryMost = 2 * time.Minute, time.Hour
)

// renewal says how the certificate of a source is renewed.
var renewal = map[config.TLSSource]string{
	config.SelfSigned: "the relay renews it by itself, so look into the log before this",
	config.FromFiles:  "put a new one into the files of tls-cert and tls-key, which are read again by themselves",
	config.FromACME:   "the relay renews it by ACME, so look into the log before this, and whether port 443 is reached from outside",
}

// Watch looks at the certificates that clients get, at once and every day until ctx
// ends. Looking at one by ACME fetches it; what fails is tried again.
func Watch(ctx context.Context, c *tls.Config, v settings.Values, now func() time.Time, m *metrics.Metrics, log *slog.Logger) {
	if c == nil {
		return
	}
	source, names := config.TLSSourceOf(v), []string{"localhost"}
	if source == config.FromACME {
		names = settings.ACMEDomains.Of(v)
	}
	known := map[string]bool{}
	look := func() (all bool) {
		all = true
		for _, name := range names {
			cert, err := c.GetCertificate(askFor(name))
			if err != nil || cert.Leaf == nil {
				all = false // said where it happened
				continue
			}
			if source == config.FromACME && !known[name] {
				log.Info("there is a certificate by ACME", "domain", name, "ends", cert.Leaf.NotAfter.UTC())
			}
			known[name] = true
			m.CertificateEnds(cert.Leaf.NotAfter)
			warnOfEnd(cert.Leaf, renewal[source], now(), log)
		}
		return all
	}
	retry := certRetry
	for {
		wait := certEvery
		if !look() {
			wait, retry = retry, min(2*retry, certRetryMost)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// askFor is the hello of a client of today: it takes an ECDSA certificate. The manager of ACME
// would fetch one with RSA otherwise, which no client asks for.
func askFor(name string) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{
		ServerName: name, SupportedVersions: []uint16{tls.VersionTLS13}, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256},
		SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256}, SupportedCurves: []tls.CurveID{tls.CurveP256},
	}
}

// warnOfEnd says that a certificate has ended or soon will, or is not valid yet.
func warnOfEnd(leaf *x509.Certificate, renews string, now time.Time, log *slog.Logger) {
	left := leaf.NotAfter.Sub(now)
	short := certWarning // a certificate of six days is renewed when two are left
	if life := leaf.NotAfter.Sub(leaf.NotBefore); life < 4*certWarning {
		short = life / 4
	}
	switch {
	case left <= 0:
		log.Error("the certificate has ended, and clients refuse the relay: "+renews, "ended", leaf.NotAfter.UTC())
	case now.Before(leaf.NotBefore):
		log.Error("the certificate is not valid yet, and clients refuse the relay: is the clock of this machine right?", "begins", leaf.NotBefore.UTC())
	case left < short:
		log.Warn("the certificate ends soon, and clients will then refuse the relay: "+renews, "ends", leaf.NotAfter.UTC(), "days", int(left.Hours()/24))
	}
}
