package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"io/fs"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// orderPauses follow the failed orders of a domain; the last one repeats. Let's Encrypt allows five
// failed validations an hour, and no hour has more, even if the first pause is skipped.
var orderPauses = []time.Duration{2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 40 * time.Minute, time.Hour}

const (
	// maxRetryAfter bounds the waits that an authority can ask for.
	maxRetryAfter = 24 * time.Hour
	// renewalInfoEvery is how often renewal information (ARI, RFC 9773) is fetched, unless the
	// authority names another interval.
	renewalInfoEvery   = 6 * time.Hour
	renewalInfoTimeout = 20 * time.Second
	// minOrderGap is the least time from a new certificate to the next order, so that a wrong
	// clock or a renewal window that is always in the past cannot cause a loop.
	minOrderGap = 6 * time.Hour
)

// schedule is what decides about the next order of a domain.
type schedule struct {
	failures   int       // the number of consecutive failed orders
	notBefore  time.Time // no order is placed earlier
	challenge  int       // selects the challenge type; a failed validation increments it
	keyRefused bool
	unsaved    bool // the certificate is in memory only

	suggested time.Time // by ARI; zero if there is no suggestion
	renewalID string    // of the certificate, if the authority has answered for it
	nextInfo  time.Time
}

// maintain orders and renews the certificates, one at a time, until ctx ends. It calls changed
// after each domain's turn.
func (a *acmeCertificates) maintain(ctx context.Context, changed func()) {
	for _, d := range a.domains {
		if cert := d.cert.Load(); cert != nil {
			a.use(d, cert)
		}
	}
	for first := true; ; first = false {
		for _, d := range a.domains {
			a.maintainDomain(ctx, d)
			if first {
				close(d.settled)
			}
			changed()
		}
		// Looking often costs nothing, and is right after a suspend or a jump of the clock.
		if !sleep(ctx, checkInterval) {
			return
		}
	}
}

func (a *acmeCertificates) maintainDomain(ctx context.Context, d *domain) {
	if cert := d.cert.Load(); d.unsaved && a.store.save(d.name, cert.PrivateKey, cert.Certificate) == nil {
		d.unsaved = false
		a.log.Info("stored the ACME certificate", "domain", d.name)
	}
	a.fetchRenewalInfo(ctx, d)
	for ctx.Err() == nil && d.due(a.now()) && !a.now().Before(d.notBefore) {
		if !d.unsaved && a.adoptStored(d) {
			continue
		}
		s := a.newSession()
		cert, err := a.order(ctx, s, d)
		if err != nil {
			if ctx.Err() == nil {
				a.backOff(d, err, s.retryAfter)
			}
			continue
		}
		d.schedule = schedule{challenge: d.challenge}
		if err := a.store.save(d.name, cert.PrivateKey, cert.Certificate); err != nil {
			a.log.Error("the ACME certificate is served but not stored, so a restart would order another", "domain", d.name, "error", err)
			d.unsaved = true
		}
		d.notBefore = a.now().Add(max(time.Minute, min(minOrderGap, lifetime(cert.Leaf)/4)))
		a.use(d, cert)
	}
}

func (a *acmeCertificates) use(d *domain, cert *tls.Certificate) {
	d.cert.Store(cert)
	a.log.Info("using an ACME certificate", "domain", d.name, "ends", cert.Leaf.NotAfter.UTC())
}

// adoptStored reports whether the folder has a later certificate than the one in use, and takes
// it. The file may have been unreadable at the start, or restored since.
func (a *acmeCertificates) adoptStored(d *domain) bool {
	stored, err := a.store.load(d.name)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			a.log.Warn("the stored certificate cannot be used, so a new one is ordered", "domain", d.name, "error", err)
		}
		return false
	}
	if cert := d.cert.Load(); cert != nil && !stored.Leaf.NotAfter.After(cert.Leaf.NotAfter) {
		return false
	}
	d.schedule = schedule{challenge: d.challenge}
	a.use(d, stored)
	return true
}

// backOff sets the time of the next order after a failed one.
func (a *acmeCertificates) backOff(d *domain, err error, retryAfter time.Duration) {
	pause := max(orderPauses[min(d.failures, len(orderPauses)-1)], min(retryAfter, maxRetryAfter))
	d.failures++
	if d.failures == 1 && errors.Is(err, errValidation) && len(a.challenges) > 1 {
		return // the other challenge is tried at once
	}
	d.notBefore = a.now().Add(pause)
	if p := (acme.Problem{}); errors.As(err, &p) {
		a.log.Warn("the ACME authority refused a request: "+authorityText(p.Detail), "domain", d.name, "type", authorityText(p.Type))
	}
	a.log.Warn("failed to get an ACME certificate", "domain", d.name, "error", authorityText(err.Error()), "retry", pause.String())
}

func (a *acmeCertificates) logValidation(d *domain, challenge string, err error) {
	p := acme.Problem{Detail: err.Error()}
	errors.As(err, &p)
	a.log.Warn("the ACME authority could not verify this relay: "+authorityText(p.Detail), "domain", d.name, "challenge", challenge,
		"type", authorityText(p.Type), "do", "point the name at this machine, and make port 443 (or 80, with acme-http-listen) reachable from outside")
}

// authorityText makes text from the authority fit for a log. It may be a proxy's whole error page.
func authorityText(s string) string { return terminal.SanitizeLine(s[:min(len(s), 1000)]) }

// due reports whether a domain needs a new certificate. Without a suggestion, that is when a third
// of the lifetime or 30 days are left. A suggestion cannot put it off until the expiry warning.
func (d *domain) due(now time.Time) bool {
	cert := d.cert.Load()
	if cert == nil {
		return true
	}
	left := cert.Leaf.NotAfter.Sub(now)
	if d.suggested.IsZero() {
		return left <= min(lifetime(cert.Leaf)/3, 30*day)
	}
	return !now.Before(d.suggested) || left <= warningPeriod(cert.Leaf)*5/4
}

// fetchRenewalInfo asks the authority when to renew. If that fails, its last suggestion holds.
func (a *acmeCertificates) fetchRenewalInfo(ctx context.Context, d *domain) {
	cert, now := d.cert.Load(), a.now()
	if cert == nil || now.Before(d.nextInfo) || now.After(cert.Leaf.NotAfter) {
		return
	}
	d.nextInfo = now.Add(renewalInfoEvery)
	limited, cancel := context.WithTimeout(ctx, renewalInfoTimeout)
	defer cancel()
	info, err := a.newSession().GetRenewalInfo(limited, cert.Leaf)
	if err != nil {
		if !errors.Is(err, acme.ErrUnsupported) && ctx.Err() == nil {
			a.log.Info("no renewal information from the ACME authority", "domain", d.name, "error", authorityText(err.Error()))
		}
		return
	}
	if info.RetryAfter != nil {
		d.nextInfo = now.Add(min(time.Until(*info.RetryAfter), maxRetryAfter))
	}
	d.renewalID = info.UniqueIdentifier
	if at := pointIn(info.SuggestedWindow.Start, info.SuggestedWindow.End, cert.Leaf); !at.Equal(d.suggested) {
		d.suggested = at
		attrs := []any{"domain", d.name, "at", at.UTC()}
		if info.ExplanationURL != "" {
			attrs = append(attrs, "explanation", authorityText(info.ExplanationURL))
		}
		a.log.Info("the ACME authority suggests a time for the renewal", attrs...)
	}
}

// pointIn picks a time in a renewal window. It is uniform over certificates, but the same at every
// poll and after a restart: drawing again each time would favour the start of the window.
func pointIn(start, end time.Time, leaf *x509.Certificate) time.Time {
	sum := sha256.Sum256(leaf.Raw)
	share := float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
	return start.Add(time.Duration(share * float64(end.Sub(start))).Truncate(time.Second))
}
