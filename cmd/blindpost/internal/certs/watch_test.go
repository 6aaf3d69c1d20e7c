package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/metrics"
)

// A certificate that ends is one line a day, with what to do, from the last days on.
func TestCertificateThatEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		leaf := &x509.Certificate{NotBefore: time.Now().Add(-80 * day), NotAfter: time.Now().Add(10*day - time.Hour)}
		c := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &tls.Certificate{Leaf: leaf}, nil }}
		var out bytes.Buffer
		v, m := with(t, "tls-cert=c", "tls-key=k"), metrics.New(metrics.Options{})
		go Watch(t.Context(), c, v, time.Now, m, textLog(&out))
		var said []string
		for range 13 {
			synctest.Wait()
			text := out.String()
			out.Reset()
			said = append(said, fmt.Sprint(strings.Count(text, "ends soon"), strings.Count(text, "has ended")))
			if text != "" && !strings.Contains(text, "tls-cert") {
				t.Errorf("it does not say what to do: %s", text)
			}
			time.Sleep(day)
		}
		if got := strings.Join(said, ", "); got != "0 0, 0 0, 0 0, 1 0, 1 0, 1 0, 1 0, 1 0, 1 0, 1 0, 0 1, 0 1, 0 1" {
			t.Errorf("day by day: %s", got)
		}
		leaf = &x509.Certificate{NotBefore: time.Now().Add(3 * day), NotAfter: time.Now().Add(90 * day)}
		time.Sleep(time.Second)
		out.Reset()
		warnOfEnd(leaf, "", time.Now(), textLog(&out))
		if !strings.Contains(out.String(), "not valid yet") {
			t.Errorf("a certificate of the future: %q", out.String())
		}
	})
}
