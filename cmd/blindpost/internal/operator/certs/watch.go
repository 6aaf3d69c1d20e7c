package certs

import (
	"context"
	"crypto/x509"
	"log/slog"
	"time"

	"blindpost/shared/metrics"
)

const (
	day = 24 * time.Hour
	// checkInterval is how often the certificates in use are checked.
	checkInterval = time.Minute
)

func lifetime(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) }

// warningPeriod is how long before its end a certificate is overdue: a week, or a quarter of its
// lifetime if that is less. Renewals come earlier, when about a third is left. The alert
// BlindpostCertificateEnds has the same rule.
func warningPeriod(leaf *x509.Certificate) time.Duration { return min(7*day, lifetime(leaf)/4) }

// EndsSoon reports whether a certificate should have been renewed by now, or has expired.
func EndsSoon(leaf *x509.Certificate, now time.Time) bool {
	return leaf.NotAfter.Sub(now) < warningPeriod(leaf)
}

// Problem says why clients refuse a certificate or soon will. It is empty if they do not.
func Problem(leaf *x509.Certificate, now time.Time) string {
	switch {
	case !now.Before(leaf.NotAfter):
		return "the certificate has expired, and clients refuse the relay"
	case now.Before(leaf.NotBefore):
		return "the certificate is not valid yet, and clients refuse the relay"
	case EndsSoon(leaf, now):
		return "the certificate expires soon, and clients will then refuse the relay"
	}
	return ""
}

// Watch reports the certificates in use to the metrics and warns before they expire, until ctx ends.
// With ACME it also orders and renews them, so the listener must be open.
func (s *Server) Watch(ctx context.Context, m *metrics.Metrics) {
	if s.source == nil {
		return
	}
	w := &watcher{Server: s, metrics: m, warned: map[string]warning{}}
	w.report()
	if a, ok := s.source.(*acmeCertificates); ok {
		a.maintain(ctx, w.report)
		return
	}
	for sleep(ctx, checkInterval) {
		w.report()
	}
}

type watcher struct {
	*Server
	metrics *metrics.Metrics
	warned  map[string]warning // by domain
}

type warning struct {
	problem string
	at      time.Time
}

// report logs a problem when it begins, and then once a day.
func (w *watcher) report() {
	var all []metrics.Certificate
	for _, n := range w.source.inUse() {
		if n.leaf == nil {
			all = append(all, metrics.Certificate{}) // the failed orders are in the log
			continue
		}
		now := w.now()
		all = append(all, metrics.Certificate{NotBefore: n.leaf.NotBefore, NotAfter: n.leaf.NotAfter, EndsSoon: EndsSoon(n.leaf, now)})
		if last, problem := w.warned[n.domain], Problem(n.leaf, now); problem != last.problem || now.Sub(last.at) >= day {
			w.warned[n.domain] = warning{problem, now}
			w.warn(n, problem, now)
		}
	}
	w.metrics.Certificates(all)
}

func (w *watcher) warn(n namedLeaf, problem string, now time.Time) {
	log, left := w.log, n.leaf.NotAfter.Sub(now)
	if n.domain != "" {
		log = log.With(slog.String("domain", n.domain))
	}
	switch {
	case problem == "":
	case left <= 0:
		log.Error(problem+": "+w.advice, "ended", n.leaf.NotAfter.UTC())
	case now.Before(n.leaf.NotBefore):
		log.Error(problem+": check this machine's clock", "begins", n.leaf.NotBefore.UTC())
	default:
		log.Warn(problem+": "+w.advice, "ends", n.leaf.NotAfter.UTC(), "days", int(left/day))
	}
}

// sleep waits, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
