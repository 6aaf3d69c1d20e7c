//go:build unix

package ask

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
	"blindpost/shared/proof/rig"
	"blindpost/shared/push/webpush"
	"blindpost/shared/standalone"
)

// withPushService returns a computer whose relay pushes to a service with this status, and a subscription there.
func withPushService(t *testing.T, status *atomic.Int32) (_ *computer, subscription string) {
	cert := rig.NewCertificate(t)
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	service.TLS = &tls.Config{Certificates: []tls.Certificate{cert.Pair}}
	service.StartTLS()
	t.Cleanup(service.Close)
	c := computerAt(t, rig.InProcess(t, standalone.Config{Limits: standalone.DefaultLimits(), WebPush: &webpush.Options{
		Subject: "mailto:operator@example.org", Hosts: []string{service.Listener.Addr().String()}, RootCAs: cert.Roots}}))
	encode := base64.RawURLEncoding.EncodeToString
	return c.withFreshHome(), fmt.Sprintf(`{"endpoint":"%s/push","keys":{"p256dh":%q,"auth":%q}}`, service.URL,
		encode(must(ecdh.P256().GenerateKey(rand.Reader)).PublicKey().Bytes()), encode(make([]byte, 16)))
}

// withFreshHome keeps the commands away from the settings of this machine's coding agents.
func (c *computer) withFreshHome() *computer {
	return c.with("HOME="+c.t.TempDir(), "CLAUDE_CONFIG_DIR=", "CODEX_HOME=")
}

// status checks that the exit status agrees with the report.
func (c *computer) status() (r statusReport) {
	c.t.Helper()
	p := c.start("status", "--json", "--timeout=1m")
	status := p.wait()
	if err := json.Unmarshal(p.stdout.Bytes(), &r); err != nil || status > 1 || r.Rings != (status == 0) {
		c.t.Fatalf("status %d, %v: %v", status, err, p)
	}
	return r
}

func TestADeadSubscriptionIsReported(t *testing.T) {
	t.Parallel()
	var answer atomic.Int32
	answer.Store(http.StatusCreated)
	c, subscription := withPushService(t, &answer)
	p := c.pairPhone(c.newPhone("pixel", subscription))
	p.sleep()
	eventually(t, "the phone's leaving", func() bool { return !c.status().Phones[0].Online })
	if r := c.status(); !r.Rings || len(r.Problems) > 0 || r.Phones[0].Push != pushWorks || r.Phones[0].LastContact.IsZero() || r.ClockAhead == nil {
		t.Errorf("while pushes work, the status is %+v", r)
	}
	c.start("status").ends(0, c.url+", connected", "pixel: push ok", "A request would ring.")

	answer.Store(http.StatusGone)
	c.start("notify", "The first to fail").ends(0)
	eventually(t, "the relay's report", func() bool { return !c.status().Rings })
	c.start("notify", "--json", "Kept").ends(0, `"problem":"subscription_gone"`)
	c.start("notify", "Kept too").ends(0, "pixel cannot ring")
	c.start("notify", "--require-push", "Must ring").ends(statusFailed, "pixel cannot ring")
	c.start("ask", "--require-push", "Must ring?").ends(statusFailed, "pixel cannot ring")
	c.start("status").ends(1, "Nothing would ring.", "open the app on it once", "410")
	eventually(t, "the state in the list", func() bool {
		var all []listedPhone
		return json.Unmarshal(c.start("phones", "--json").ends(0).stdout.Bytes(), &all) == nil && all[0].Push == string(inbox.SubscriptionGone)
	})

	ask := c.start("ask", "Still answerable?")
	ask.prints("pixel cannot ring")
	p.wake()
	p.approve("Still answerable?")
	ask.ends(0)
	p.copies("Kept")
}

func TestStatusWithoutAPhoneOrARelay(t *testing.T) {
	t.Parallel()
	c := newComputer(t).withFreshHome()
	c.start("status").ends(1, "Nothing would ring.", "blindpost pair", "blindpost setup", c.state(), "blindpost hook install")
	settings := filepath.Join(c.env().Variable("HOME"), ".claude", "settings.json")
	ok(t, os.Mkdir(filepath.Dir(settings), 0o700))
	ok(t, os.WriteFile(settings, []byte(`{"hooks":{"PermissionRequest":[{"hooks":[{"type":"command","command":"blindpost hook"}]}]}}`), 0o600))
	c.start("status").ends(1, "Claude Code, in "+settings)
	c.pair("phone")
	eventually(t, "the open app", func() bool { return c.status().Rings })
	c.start("status").ends(0, "phone: no push subscription", "only while the app stays open")
	c.relay.Stop(t)
	c.start("status", "--timeout=1s").ends(1, "phone: push unknown", "It is not known")
	c.start("phones").ends(0, "phone", "unknown", "the last contact and the push state are unknown")
}

func TestAFailedPushLeavesTheVerdictOpen(t *testing.T) {
	r := statusReport{Phones: []listedPhone{{Push: string(inbox.PushFailing)}}}
	if got := r.verdict(); got != "It is not known whether a request would ring." {
		t.Errorf("the verdict is %q", got)
	}
}

func TestStatusNamesTheWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	for _, tt := range []struct {
		computer, phone time.Duration // against the relay, and against the computer
		problem         inbox.Problem
		rings           bool
	}{
		{2 * day, -2 * day, inbox.ComputerClock, true},
		{-8 * day, 0, inbox.ComputerClock, false},
		{0, 8 * day, inbox.PhoneClock, false},
	} {
		var r statusReport
		r.assess(daemon.Place{}, daemon.Report{Phones: []daemon.Phone{{}}, Check: &inbox.Status{ClockOffset: tt.computer, Phones: []inbox.PhoneStatus{{ClockOffset: tt.phone}}}})
		if len(r.Problems) == 0 || r.Problems[0].Problem != tt.problem || r.Rings != tt.rings || tt.phone != 0 && len(r.Problems) > 1 {
			t.Errorf("%+v gives %+v", tt, r)
		}
	}
}

// The inbox's simulation bounds the time that this takes.
func TestTheNetworkChangesInSilence(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pair("phone")
	ask := c.start("ask", "--timeout=1m", "Answered after the change")
	card := p.card("Answered after")
	network.era.Add(1)
	p.decide(card, skald.DecisionApproved, "")
	ask.ends(0)
}

func TestACopyOfTheStateIsUsedElsewhere(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pair("phone")
	c.start("notify", "Before").ends(0)
	elsewhere := c.runner(c.newTunnel().variable)
	ok(t, os.Mkdir(filepath.Dir(elsewhere.state()), 0o700))
	for _, suffix := range []string{"", ".conf"} {
		ok(t, os.WriteFile(elsewhere.state()+suffix, must(os.ReadFile(c.state()+suffix)), 0o600))
	}
	network.era.Add(1) // so the original does not hear that it was displaced
	elsewhere.start("notify", "From the copy").ends(0)
	elsewhere.stopDaemon()
	p.copies("From the copy")
	time.Sleep(1100 * time.Millisecond) // counters follow the clock to within a second; a longer sleep does no harm
	for i := range 8 {
		c.start("notify", fmt.Sprint("Later ", i)).ends(0)
	}
	p.copies("Later 7")
	for i := range 7 {
		p.copies(fmt.Sprint("Later ", i))
	}
}
