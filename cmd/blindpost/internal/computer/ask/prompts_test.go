//go:build linux

package ask

import (
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/rig"
	"blindpost/shared/client/skald"
)

var prompts = flag.Int("prompts", 2, "how many prompts TestPromptsToPush asks")

// subscription is a Web Push subscription at a service on loopback.
type subscription struct {
	harness.Subscriber
	pushes chan pushed
}

type pushed struct {
	at   time.Time
	body []byte
}

// subscribedComputer runs the built binary, as relay and as commands. The relay trusts the push service through
// SSL_CERT_FILE, which Go ignores on macOS.
func subscribedComputer(t *testing.T, room int, flags ...string) (*computer, subscription) {
	cert := rig.NewCertificate(t)
	s := subscription{pushes: make(chan pushed, room)}
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := time.Now()
		body, _ := io.ReadAll(r.Body)
		select {
		case s.pushes <- pushed{at, body}:
		default:
		}
		w.WriteHeader(http.StatusCreated)
	}))
	service.TLS = &tls.Config{Certificates: []tls.Certificate{cert.Pair}}
	service.StartTLS()
	t.Cleanup(service.Close)

	t.Setenv("SSL_CERT_FILE", cert.Cert)
	binary := rig.Build(t)
	c := computerAt(t, rig.Binary(t, binary, append(flags, "--web-push-hosts", service.Listener.Addr().String())...))
	c.binary = binary
	s.Subscriber = harness.NewSubscriber(t, service.URL+"/push")
	return c, s
}

// text decrypts the message in a push, as the service worker does.
func (s subscription) text(t *testing.T, p pushed, phone *skald.Client) string {
	var message struct {
		N string
		C []byte
	}
	if json.Unmarshal(s.Open(t, p.body), &message) != nil || message.C == nil {
		return ""
	}
	agent, _ := phone.Agent()
	session := must(skald.NewSession(phone.Identity(), skald.RoleClient, agent.Key, agent.Exchange))
	_, plaintext, _ := session.Open(must(hex.DecodeString(message.N)), message.C)
	return string(plaintext)
}

// TestPromptsToPush asks a sleeping phone as a coding agent does, through a relay with the default limits. Each prompt
// stays open. It fails if a push lacks its title, and never for a time. `make bench-ask` prints its figures.
func TestPromptsToPush(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a binary")
	}
	c, s := subscribedComputer(t, *prompts)
	a := c.pairWith("phone", harness.PhoneOptions{Subscription: s.Token})
	a.Sleep()

	var times []time.Duration
	next := time.Now()
	for i := range *prompts {
		time.Sleep(time.Until(next))
		next = next.Add(2 * time.Second)
		title := fmt.Sprintf("Edit file %d?", i)
		began := time.Now()
		ask := c.start("ask", "--timeout", "1m", "--detail", strings.Repeat("a changed line\n", 200), title)
		select {
		case p := <-s.pushes:
			times = append(times, p.at.Sub(began).Round(100*time.Microsecond))
			if !strings.Contains(s.text(t, p, a.Client), title) || len(p.body) > 3000 {
				t.Errorf("the push for %q has %d bytes, and says %q, want the title within 3000 bytes", title, len(p.body), s.text(t, p, a.Client))
			}
		case <-time.After(harness.Patience):
			t.Fatalf("no push came: %v", ask)
		}
	}
	slices.Sort(times)
	fmt.Fprintf(t.Output(), "%d prompts of 3 kB, one every 2 s, to a sleeping phone: median %v, p99 %v (aim 1s), slowest %v\n",
		len(times), times[len(times)/2], times[(len(times)*99+99)/100-1], times[len(times)-1])
}
