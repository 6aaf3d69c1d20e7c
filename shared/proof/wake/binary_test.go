package wake

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/shared/client/skald"
	"blindpost/shared/proof/port"
	"blindpost/shared/proof/pushtest"
	"blindpost/shared/proof/rig"
)

// fixture holds the mock providers, and the files that a relay needs to use them.
type fixture struct {
	apns    *pushtest.APNs
	fcm     *pushtest.FCM
	dir     string
	binary  string
	secrets []string // must not appear in any log
	relay   rig.Certificate
	env     []string // the environment of the processes
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	p := &fixture{dir: t.TempDir(), relay: rig.NewCertificate(t), binary: rig.Build(t)}
	if p.apns, err = pushtest.NewAPNs(public, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.apns.Close)
	if p.fcm, err = pushtest.NewFCM(nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.fcm.Close)
	own, err := os.ReadFile(p.relay.Cert)
	if err != nil {
		t.Fatal(err)
	}
	p.write(t, "roots.pem", string(bytes.Join([][]byte{p.apns.PEM(), p.fcm.PEM(), own}, nil)))
	p.write(t, "apns.p8", text)
	p.write(t, "account.json", p.fcm.Account())
	bearer := "bearer-" + rand.Text()
	p.write(t, "bearer", bearer+"\n")
	p.write(t, "clients", "home "+bearer+" 100\n")
	p.secrets = []string{bearer, strings.Split(text, "\n")[1], "BEGIN PRIVATE"}
	p.env = []string{"SSL_CERT_FILE=" + p.file("roots.pem"), "PATH=" + os.Getenv("PATH"), "HOME=" + p.dir}
	return p
}

func (p *fixture) file(name string) string { return filepath.Join(p.dir, name) }

func (p *fixture) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(p.file(name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// keys returns the flags that give a relay the app's push credentials.
func (p *fixture) keys() []string {
	return []string{
		"--push-apns-key-file", p.file("apns.p8"), "--push-apns-key-id", p.apns.KeyID, "--push-apns-team-id", p.apns.TeamID,
		"--push-apns-topic", p.apns.Topic, "--push-apns-url", p.apns.URL(),
		"--push-fcm-account-file", p.file("account.json"), "--push-fcm-url", p.fcm.URL(),
	}
}

// serve runs a relay with settings.
func (p *fixture) serve(t *testing.T, flags ...string) *rig.Relay {
	t.Helper()
	r := &rig.Relay{Address: port.Reserve(t), Roots: p.relay.Roots, Dir: t.TempDir(), Log: &rig.Log{}}
	r.Run(t, &rig.Process{Binary: p.binary, Args: rig.Serve(r.Address, r.Dir, p.relay, flags...), Env: p.env})
	t.Cleanup(func() {
		for _, secret := range p.secrets {
			if strings.Contains(r.Log.String(), secret) {
				t.Errorf("the log has %.12s...", secret)
			}
		}
	})
	return r
}

// pairedAgent is an agent whose paired phones are offline.
type pairedAgent struct {
	agent  *skald.Agent
	phones []skald.PublicKey
}

// phone is a phone that pairs and goes to sleep.
type phone struct {
	platform skald.Platform
	token    string
}

func (p *fixture) pairedAgent(t *testing.T, r *rig.Relay, phones ...phone) *pairedAgent {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	config := func() skald.Config {
		return skald.Config{Store: &skald.MemoryStore{}, OnEvent: func(context.Context, skald.Event) {}, Dial: skald.DialOptions{TLSConfig: r.TLS()}}
	}
	agent, err := skald.NewAgent(skald.AgentConfig{Config: config(), URL: "wss://" + r.Address, Policy: skald.TrustRelay})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	run, stop := context.WithCancel(t.Context())
	go func() { defer close(done); _ = agent.Run(run) }()
	t.Cleanup(func() { stop(); <-done })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(agent.WaitConnected(ctx))
	h := &pairedAgent{agent: agent}
	for _, ph := range phones {
		p.secrets = append(p.secrets, ph.token)
		client, err := skald.NewClient(skald.ClientConfig{Config: config(), Platform: ph.platform, DeviceToken: ph.token})
		must(err)
		window, err := agent.StartPairing(ctx, skald.DefaultPairingTTL)
		must(err)
		must(client.Pair(ctx, window.QR))
		awake, sleep := context.WithCancel(ctx)
		gone := make(chan struct{})
		go func() { defer close(gone); _ = client.Run(awake) }()
		must(client.WaitConnected(ctx))
		sleep()
		<-gone
		h.phones = append(h.phones, client.Identity().PublicKey())
	}
	return h
}

// notifyAll sends a notification with a body of size bytes to all phones.
func (h *pairedAgent) notifyAll(t *testing.T, size int) {
	t.Helper()
	for _, key := range h.phones {
		payload, err := h.agent.NewPayload(skald.KindNotification, map[string]string{"title": "x", "body": strings.Repeat("b", size)})
		if err != nil {
			t.Fatal(err)
		}
		if err := h.agent.Send(t.Context(), key, payload, false); err != nil {
			t.Fatal(err)
		}
	}
}

// wait collects pushes from sent until ok accepts them.
func wait(t *testing.T, what string, sent func() []pushtest.Sent, ok func([]pushtest.Sent) bool) []pushtest.Sent {
	t.Helper()
	var all []pushtest.Sent
	for deadline := time.Now().Add(20 * time.Second); !ok(all); time.Sleep(10 * time.Millisecond) {
		all = append(all, sent()...)
		if time.Now().After(deadline) {
			t.Fatalf("%s: timed out after %d pushes", what, len(all))
		}
	}
	return all
}

func nonEmpty(s []pushtest.Sent) bool { return len(s) > 0 }
