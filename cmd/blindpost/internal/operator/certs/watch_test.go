package certs

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/metrics"
)

// In a certificate's last week, Watch logs one warning a day that says what to do. After the expiry it logs one error a
// day.
func TestCertificateThatEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaf := &x509.Certificate{NotBefore: time.Now().Add(-80 * day), NotAfter: time.Now().Add(10*day - time.Hour)}
		p := newFilePair(t)
		p.source.(*Files).cert.Leaf = leaf
		p.now = time.Now
		out := &p.logged
		go p.Watch(t.Context(), metrics.New(metrics.Options{}))
		var said []string
		for range 13 {
			synctest.Wait()
			text := string(out.Take())
			said = append(said, fmt.Sprint(strings.Count(text, "expires soon"), strings.Count(text, "has expired")))
			if text != "" && !strings.Contains(text, "tls-cert") {
				t.Errorf("the warning is %s, want it to name tls-cert", text)
			}
			time.Sleep(day)
		}
		if got := strings.Join(said, ", "); got != "0 0, 0 0, 0 0, 1 0, 1 0, 1 0, 1 0, 1 0, 1 0, 1 0, 0 1, 0 1, 0 1" {
			t.Errorf("the daily counts of warnings and errors are %s, want 3 quiet days, 7 warnings and 3 errors", got)
		}
		leaf = &x509.Certificate{NotBefore: time.Now().Add(3 * day), NotAfter: time.Now().Add(90 * day)}
		if got := Problem(leaf, time.Now()); !strings.Contains(got, "not valid yet") {
			t.Errorf("Problem of a future certificate = %q, want it to be not valid yet", got)
		}
	})
}
