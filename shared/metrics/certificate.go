package metrics

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Certificate describes a certificate that the relay serves to clients. The zero value stands for a
// domain that has none yet.
type Certificate struct {
	NotBefore time.Time // zero if it is not known
	NotAfter  time.Time
	EndsSoon  bool // it should have been renewed by now
}

// Certificates replaces the list of certificates that the relay serves. The caller must not change
// the slice afterwards.
func (m *Metrics) Certificates(all []Certificate) { m.certificates.Store(&all) }

// CertificateEnd returns the earliest expiry among the served certificates, or nil if none is known.
func (m *Metrics) CertificateEnd() *time.Time {
	var earliest *time.Time
	for _, c := range m.currentCertificates() {
		if end := c.NotAfter.Truncate(time.Second).UTC(); !end.IsZero() && (earliest == nil || end.Before(*earliest)) {
			earliest = &end
		}
	}
	return earliest
}

// CertificateEndsSoon reports whether any certificate should have been renewed by now.
func (m *Metrics) CertificateEndsSoon() bool {
	return slices.ContainsFunc(m.currentCertificates(), func(c Certificate) bool { return c.EndsSoon })
}

func (m *Metrics) currentCertificates() []Certificate {
	if all := m.certificates.Load(); all != nil {
		return *all
	}
	return nil
}

func (m *Metrics) registerCertificates(r prometheus.Registerer) {
	gauge := func(name, help string, value func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help}, value))
	}
	gauge("certificate_remaining_seconds", "Time until the first certificate served to clients expires; +Inf if there is none, or if that is not known.", func() float64 {
		if end := m.CertificateEnd(); end != nil {
			return time.Until(*end).Seconds()
		}
		return math.Inf(1)
	})
	gauge("certificate_remaining_ratio", "Smallest share of its lifetime that a certificate for clients has left; +Inf if that is not known.", func() float64 {
		least := math.Inf(1)
		for _, c := range m.currentCertificates() {
			if !c.NotBefore.IsZero() && c.NotAfter.After(c.NotBefore) {
				least = min(least, time.Until(c.NotAfter).Seconds()/c.NotAfter.Sub(c.NotBefore).Seconds())
			}
		}
		return least
	})
	gauge("certificates_missing", "Domains for which the ACME authority has not issued a certificate yet.", func() (missing float64) {
		for _, c := range m.currentCertificates() {
			if c.NotAfter.IsZero() {
				missing++
			}
		}
		return missing
	})
}
