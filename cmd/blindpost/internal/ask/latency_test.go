//go:build unix

package ask

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"blindpost/shared/proof/rig"
)

var rounds = flag.Int("rounds", 1, "how often TestAskToPush measures each case")

// TestAskToPush runs the built binary as relay and as ask, with a sleeping phone and a push service on loopback.
// It fails if no push comes, and never for a time. `make bench` prints its figures.
func TestAskToPush(t *testing.T) {
	cert, pushes := rig.NewCertificate(t), make(chan time.Time, 2**rounds)
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case pushes <- time.Now():
		default:
		}
		w.WriteHeader(http.StatusCreated)
	}))
	service.TLS = &tls.Config{Certificates: []tls.Certificate{cert.Pair}}
	service.StartTLS()
	t.Cleanup(service.Close)

	t.Setenv("SSL_CERT_FILE", cert.Cert)
	binary := rig.Build(t)
	c := computerAt(t, rig.Binary(t, binary, "--web-push-hosts", service.Listener.Addr().String(),
		"--messages-per-minute", "0", "--connections-per-ip", "0"))
	c.binary = binary
	encode := base64.RawURLEncoding.EncodeToString
	c.pairPhone(c.newPhone("phone", fmt.Sprintf(`{"endpoint":"%s/push","keys":{"p256dh":%q,"auth":%q}}`, service.URL,
		encode(must(ecdh.P256().GenerateKey(rand.Reader)).PublicKey().Bytes()), encode(make([]byte, 16))))).sleep()

	for _, tt := range []struct {
		name   string
		aim    time.Duration
		before func()
	}{
		{"with the background process", 50 * time.Millisecond, func() { c.start("phones").ends(0) }},
		{"without it", 300 * time.Millisecond, c.stopDaemon},
	} {
		var times []time.Duration
		for range *rounds {
			tt.before()
			if len(pushes) > 0 {
				t.Fatal("a push came that no request has caused")
			}
			began := time.Now()
			ask := c.start("ask", "Deploy?")
			select {
			case at := <-pushes:
				times = append(times, at.Sub(began).Round(100*time.Microsecond))
			case <-time.After(patience):
				t.Fatalf("no push came: %v", ask)
			}
			_ = ask.cmd.Process.Signal(os.Interrupt)
			ask.ends(statusInterrupted)
		}
		slices.Sort(times)
		fmt.Fprintf(t.Output(), "from starting ask to the push service's request, %-28s median %v, slowest %v of %d (aim %v)\n",
			tt.name+":", times[len(times)/2], times[len(times)-1], len(times), tt.aim)
	}
}
