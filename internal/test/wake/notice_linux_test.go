package wake

import (
	"bytes"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/util/port"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

const noticeWords = "words-of-the-operator"

// login connects a peer frame by frame, because the Go library cannot ask for notices.
func login(t *testing.T, r *rig.Relay, id *rawpeer.Identity, auth *skaldpb.Auth) (_ *rawpeer.Peer, send func(*skaldpb.RelayFrame)) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: r.TLS()}}
	ws, _, err := websocket.Dial(t.Context(), "wss://"+r.Address+skald.Path, &websocket.DialOptions{HTTPClient: client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ws.CloseNow() })
	send = func(f *skaldpb.RelayFrame) {
		if err := ws.Write(t.Context(), websocket.MessageBinary, rawpeer.Marshal(f)); err != nil {
			t.Fatal(err)
		}
	}
	p := rawpeer.Over(t, id.Name, send, func(what string) *skaldpb.RelayFrame {
		f := new(skaldpb.RelayFrame)
		if _, data, err := ws.Read(t.Context()); err != nil || proto.Unmarshal(data, f) != nil {
			t.Fatalf("got no %s: %v", what, err)
		}
		return f
	})
	p.WantChallenge()
	p.Login(id, auth)
	return p, send
}

// customer is a device with one phone, which has asked for notices when it paired.
type customer struct {
	id    string
	phone *rawpeer.Identity
	send  func(*skaldpb.RelayFrame) // as the device
}

func newCustomer(t *testing.T, r *rig.Relay, platform skaldpb.Platform, token string) customer {
	t.Helper()
	device, phone := rawpeer.New("device"), rawpeer.New("phone")
	phone.Platform = platform
	phone.Token = token
	agent, send := login(t, r, device, device.AsAgent())
	agent.WantAuthOk(device.Namespace())
	code := rawpeer.Random(32)
	send(rawpeer.PairingStart(code, 60))
	agent.WantPairingReady(60)
	auth := phone.AsPairing(device.Namespace(), code)
	auth.OperatorNotices = true
	login(t, r, phone, auth)
	agent.WantClientPaired(phone)
	send(rawpeer.Authorize(phone.Pub))
	agent.WantAuthorizeOk(1)
	return customer{skald.Group(device.Namespace()), phone, send}
}

// wantAdmin runs `blindpost admin`, whose output must contain want.
func (p *fixture) wantAdmin(t *testing.T, r *rig.Relay, want string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.binary, append([]string{"admin", "--data-dir", r.Dir}, args...)...)
	cmd.Env = p.env
	if out, err := cmd.CombinedOutput(); !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
		t.Fatalf("admin %q = %v and %s, want %q", args, err, out, want)
	}
}

func TestBinaryPushesNotices(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary")
	}
	p := newFixture(t)
	p.secrets = append(p.secrets, noticeWords)
	iosToken, androidToken := strings.Repeat("0a1b2c3d", 8), "registration:token-of-the-android-phone"
	p.apns.Install(iosToken)
	p.fcm.Install(androidToken)
	metricsAddress := port.Reserve(t)
	r := p.serve(t, append(p.keys(), "--metrics-listen", metricsAddress, "--push-gateway-clients-file", p.file("clients"))...)
	notify := func(r *rig.Relay, c customer, noticeID, want string) {
		t.Helper()
		p.wantAdmin(t, r, want, "notify", c.id, "--notice-id", noticeID, "--text", noticeWords, "--ttl-seconds", "600")
	}

	android := newCustomer(t, r, skaldpb.Platform_PLATFORM_ANDROID, androidToken)
	notify(r, android, "1", "1 pushed")
	if got := p.fcm.Sent(); len(got) != 1 || got[0].Status != 200 || !bytes.Contains(got[0].Body, []byte(noticeWords)) {
		t.Errorf("FCM got %d pushes, want one with the notice", len(got))
	}
	p.wantAdmin(t, r, "notice - pushed: ok", "trail", android.id)
	res, err := http.Get("http://" + metricsAddress + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); !bytes.Contains(text, []byte(`blindpost_pushes_total{kind="notice",platform="android",result="ok"} 1`)) {
		t.Error("the metrics do not count the notice")
	}

	ios := newCustomer(t, r, skaldpb.Platform_PLATFORM_IOS, iosToken)
	wantKept := func(isKept bool) {
		t.Helper()
		got := wait(t, "APNs", p.apns.Sent, nonEmpty)[0]
		if expiration := got.Header.Get("Apns-Expiration"); got.Status != 200 || (expiration != "0") != isKept {
			t.Errorf("APNs got %d with the expiration %q, want 200, and kept = %t", got.Status, expiration, isKept)
		}
	}
	notify(r, ios, "1", "1 pushed")
	wantKept(true)
	ios.send(rawpeer.Message(ios.phone.Pub, []byte("an alarm"), false))
	wantKept(true)
	notify(r, ios, "2", "0 pushed, 1 pending")
	wantKept(false)

	keyless := p.serve(t, "--push-gateway", "https://"+r.Address, "--push-gateway-token-file", p.file("bearer"))
	notify(keyless, newCustomer(t, keyless, skaldpb.Platform_PLATFORM_ANDROID, androidToken), "1", "1 cannot ring")

	// A new process has the outcomes but not the retries, so a repeat makes the next attempt at once.
	p.fcm.Inject(func() pushtest.Fault { return pushtest.Fault{Status: http.StatusServiceUnavailable} })
	notify(r, android, "2", "0 pushed, 1 pending")
	p.fcm.Inject(nil)
	p.fcm.Sent() // drops the failed push
	r.Kill(t)
	notify(r, android, "1", "1 pushed")
	notify(r, android, "2", "1 pushed")
	if got := p.fcm.Sent(); len(got) != 1 {
		t.Errorf("FCM got %d more pushes, want only that of the pending notice", len(got))
	}
}
