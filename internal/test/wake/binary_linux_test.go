package wake

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	"blindpost/shared/client/skald"
)

// fixture holds the mock providers, and the files that a relay needs to use them. The relay trusts them through
// SSL_CERT_FILE, which Go ignores on macOS.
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
	r := &rig.Relay{Address: port.Reserve(t), Roots: p.relay.Roots, Dir: t.TempDir(), Log: &transcript.Log{}}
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

func (p *fixture) pairedAgent(t *testing.T, r *rig.Relay, phones ...phone) *pairedAgent {
	t.Helper()
	for _, ph := range phones {
		p.secrets = append(p.secrets, ph.token)
	}
	return newPairedAgent(t, r, phones...)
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

// The binary wakes an iPhone and an Android phone through the mock providers. A relay without
// credentials uses the first relay as its push gateway, and sends no content through it.
func TestBinaryWakesPhones(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary")
	}
	p := newFixture(t)
	ios := phone{skald.PlatformIOS, strings.Repeat("0a1b2c3d", 8)}
	android := phone{skald.PlatformAndroid, "registration:token-of-the-android-phone"}
	p.apns.Install(ios.token)
	p.fcm.Install(android.token)

	direct := p.serve(t, append(p.keys(), "--push-gateway-clients-file", p.file("clients"))...)
	if !strings.Contains(direct.Log.String(), "iPhones: APNs, Android phones: FCM") {
		t.Errorf("the log does not say who wakes phones:\n%s", direct.Log)
	}
	h := p.pairedAgent(t, direct, ios, android)
	h.notifyAll(t, 100)
	got := wait(t, "APNs", p.apns.Sent, nonEmpty)[0]
	if got.Status != 200 || got.Target != ios.token || !bytes.Contains(got.Body, []byte(`"mutable-content":1`)) || got.Header.Get("Apns-Collapse-Id") != "" {
		t.Errorf("APNs got %d %s %v, want 200 and mutable content for the phone, without a collapse id", got.Status, got.Body, got.Header)
	}
	got = wait(t, "FCM", p.fcm.Sent, nonEmpty)[0]
	if got.Status != 200 || got.Target != android.token || !bytes.Contains(got.Body, []byte(`"c":"`)) {
		t.Errorf("FCM got %d %s, want 200 and content for the phone", got.Status, got.Body)
	}

	keyless := p.serve(t, "--push-gateway", "https://"+direct.Address, "--push-gateway-token-file", p.file("bearer"))
	h = p.pairedAgent(t, keyless, ios, android)
	h.notifyAll(t, 100)
	got = wait(t, "APNs through the gateway", p.apns.Sent, nonEmpty)[0]
	if got.Status != 200 || got.Target != ios.token || !bytes.Contains(got.Body, []byte(`"wake":true`)) || bytes.Contains(got.Body, []byte(`"c":`)) {
		t.Errorf("APNs got %d %s through the gateway, want 200 and a wake without content", got.Status, got.Body)
	}
	got = wait(t, "FCM through the gateway", p.fcm.Sent, nonEmpty)[0]
	if got.Status != 200 || !bytes.Contains(got.Body, []byte(`"wake":"true"`)) || bytes.Contains(got.Body, []byte(`"c":`)) {
		t.Errorf("FCM got %d %s through the gateway, want 200 and a wake without content", got.Status, got.Body)
	}

	metricsAddress := port.Reserve(t)
	without := p.serve(t, "--metrics-listen", metricsAddress)
	if !strings.Contains(without.Log.String(), "NOT woken") {
		t.Errorf("a relay that wakes nobody does not say so:\n%s", without.Log)
	}
	p.pairedAgent(t, without, ios).notifyAll(t, 100)
	suite.Eventually(t, 20*time.Second, "the metrics to say so", func() bool {
		res, err := http.Get("http://" + metricsAddress + "/metrics")
		if err != nil {
			return false
		}
		defer res.Body.Close()
		text, _ := io.ReadAll(res.Body)
		return bytes.Contains(text, []byte(`blindpost_pushes_total{kind="content",platform="ios",result="not_configured"} 1`))
	})
}

// `blindpost push test` sends a wake and explains the answer; `doctor` checks the credentials
// without sending one.
func TestPushCommands(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary")
	}
	p := newFixture(t)
	const token, dead, fid = "registration:token-of-a-phone", "registration:token-of-another", "fid-of-an-agentknock-device"
	p.fcm.Install(token)
	p.fcm.InstallFID(fid)
	device := hex.EncodeToString(bytes.Repeat([]byte{7}, 32))
	p.apns.Install(device)
	for name, text := range map[string]string{"android": token, "dead": dead, "fid": fid, "ios": device} {
		p.write(t, name, text+"\n")
	}
	var lines strings.Builder
	flags := p.keys()
	for i := 0; i < len(flags); i += 2 {
		fmt.Fprintf(&lines, "%s: %s\n", strings.TrimPrefix(flags[i], "--"), flags[i+1])
	}
	p.write(t, "relay.yaml", lines.String())
	p.write(t, "none.yaml", "listen: :0\n")
	p.write(t, "wrong.yaml", strings.Replace(lines.String(), p.apns.KeyID, "KEY0000000", 1))
	run := func(args ...string) (string, int) {
		cmd := exec.CommandContext(t.Context(), p.binary, args...)
		cmd.Env = p.env
		out, err := cmd.CombinedOutput()
		for _, secret := range append(p.secrets, token, dead, fid, device) {
			if bytes.Contains(out, []byte(secret)) {
				t.Errorf("%v prints %.12s...", args, secret)
			}
		}
		if err != nil && cmd.ProcessState == nil {
			t.Fatal(err)
		}
		return string(out), cmd.ProcessState.ExitCode()
	}
	config := []string{"--config", p.file("relay.yaml")}
	for _, tt := range []struct {
		args   []string
		status int
		says   string
	}{
		{append([]string{"--platform", "android", "--token-file", p.file("android")}, config...), 0, "has accepted the push"},
		{append([]string{"--platform", "ios", "--token-file", p.file("ios")}, config...), 0, "has accepted the push"},
		{append([]string{"--agentknock", "--token-file", p.file("fid")}, config...), 0, "has accepted the push"},
		{append([]string{"--platform", "android", "--token-file", p.file("dead")}, config...), 1, "is dead"},
		{append([]string{"--platform", "ios", "--token-file", p.file("ios"), "--"}, strings.Fields(strings.ReplaceAll(strings.Join(p.keys(), " "), p.apns.KeyID, "KEY0000000"))...), 1, "push-apns-key-id"},
		{[]string{"--platform", "ios", "--token-file", p.file("ios"), "--config", p.file("none.yaml")}, 1, "no provider for this platform"},
		{[]string{"--platform", "ios", "--token-file", p.file("absent"), "--config", p.file("none.yaml")}, 1, "cannot be opened"},
		{[]string{"--platform", "windows", "--token-file", p.file("ios")}, 2, "--platform"},
	} {
		out, status := run(append([]string{"push", "test"}, tt.args...)...)
		if status != tt.status || !strings.Contains(out, tt.says) {
			t.Errorf("push test %v: status %d, want %d and %q:\n%s", tt.args, status, tt.status, tt.says, out)
		}
	}
	p.apns.Sent()
	p.fcm.Sent()
	r := p.serve(t)
	doctor := func(config string) (string, int) {
		return run("doctor", "--relay", r.Address, "--ca", p.relay.Cert, "--no-auth", "--config", p.file(config))
	}
	if out, status := doctor("relay.yaml"); status != 0 || strings.Count(out, "accepts the credentials") != 2 {
		t.Errorf("doctor: status %d, want 0 and both credentials accepted:\n%s", status, out)
	}
	if out, status := doctor("wrong.yaml"); status != 1 || !strings.Contains(out, "push-apns-key-id") {
		t.Errorf("doctor with a wrong key id: status %d, want 1 and the setting's name:\n%s", status, out)
	}
	if out, status := doctor("none.yaml"); status != 0 || !strings.Contains(out, "not woken") {
		t.Errorf("doctor without providers: status %d, want 0 and a note that phones are not woken:\n%s", status, out)
	}
	for _, sent := range append(p.apns.Sent(), p.fcm.Sent()...) {
		if sent.Status == 200 {
			t.Errorf("the doctor has sent a push to %s", sent.Path)
		}
	}
}
