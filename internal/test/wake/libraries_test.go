//go:build libraries

package wake

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/shared/push"
	"blindpost/shared/push/apns"
	"blindpost/shared/push/fcm"
)

// python is an interpreter that has the libraries; `make test-interop` installs them.
var python = flag.String("python", "", "Python with aioapns and firebase-admin")

// The mock providers receive the same requests from our senders as from published third-party libraries.
func TestPublishedLibraries(t *testing.T) {
	if *python == "" {
		t.Fatal("it needs Python with aioapns and firebase-admin: `make test-interop` installs them and runs this")
	}
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	apple, err := pushtest.NewAPNs(public, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer apple.Close()
	google, err := pushtest.NewFCM(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer google.Close()
	roots := filepath.Join(t.TempDir(), "roots.pem")
	if err := os.WriteFile(roots, slices.Concat(apple.PEM(), google.PEM()), 0o600); err != nil {
		t.Fatal(err)
	}

	pushes := everyPush(t)
	ours := send(t, pushes, text, apple, google)
	if got, want := len(ours.apple)+len(ours.google), len(pushes); got != want {
		t.Fatalf("the mock providers received %d of %d pushes", got, want)
	}
	apple.ForgetToken() // the libraries sign a new token, which the mock would refuse within 20 minutes
	theirs := sendWith(t, *python, roots, pushes, text, apple, google)
	if len(theirs.apple) != len(ours.apple) || len(theirs.google) != len(ours.google) {
		t.Fatalf("the libraries have sent %d and %d pushes, we %d and %d", len(theirs.apple), len(theirs.google), len(ours.apple), len(ours.google))
	}
	for i := range ours.apple {
		sameAPNs(t, ours.apple[i], theirs.apple[i])
	}
	for i := range ours.google {
		sameFCM(t, ours.google[i], theirs.google[i])
	}
	t.Logf("%d pushes to APNs and %d to FCM are the same", len(ours.apple), len(ours.google))
}

// everyPush returns one push of each kind.
func everyPush(t *testing.T) []push.Notification {
	t.Helper()
	var all []push.Notification
	add := func(n push.Notification, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, n)
	}
	hint := push.Hint{App: push.Skald, Namespace: [32]byte{1, 2, 3}, Text: push.Text{Title: "Skald \"ö\" <b>", Body: "Action required"}}
	for p, token := range map[push.Platform]string{push.IOS: strings.Repeat("0123abcd", 8), push.Android: "registration:token"} {
		n, err := hint.Wake(p, token, push.DeviceToken)
		n.TTL = 7 * 24 * time.Hour
		add(n, err)
		n.Payload, n.Kind, err = push.SkaldPayload(p, push.SkaldMessage{Namespace: hint.Namespace, Nonce: []byte{1, 2}, Ciphertext: []byte("cipher<&>text")}, hint.Text)
		n.Collapse = ""
		add(n, err)
	}
	add(push.Notification{Token: strings.Repeat("0123abcd", 8), Platform: push.IOS, Payload: []byte(`{"aps":{"content-available":1}}`), Kind: push.Wake}, nil)
	n, err := push.Hint{App: push.Agentknock}.Wake(push.Android, "installation-id", push.InstallationID)
	n.TTL = 24 * time.Hour
	add(n, err)
	return all
}

// got holds the requests that the mock providers received.
type got struct{ apple, google []pushtest.Sent }

func install(n push.Notification, apple *pushtest.APNs, google *pushtest.FCM) {
	switch {
	case n.Platform == push.IOS:
		apple.Install(n.Token)
	case n.Address == push.InstallationID:
		google.InstallFID(n.Token)
	default:
		google.Install(n.Token)
	}
}

func send(t *testing.T, pushes []push.Notification, keyText string, apple *pushtest.APNs, google *pushtest.FCM) got {
	t.Helper()
	key, err := apns.ReadKey(keyText)
	if err != nil {
		t.Fatal(err)
	}
	account, err := fcm.ReadAccount(google.Account())
	if err != nil {
		t.Fatal(err)
	}
	ios, err := apns.New(apns.Options{
		Key: key, KeyID: apple.KeyID, TeamID: apple.TeamID, Topic: apple.Topic, URLs: [2]string{apple.URL(), apple.URL()}, RootCAs: apple.Roots(),
	})
	if err != nil {
		t.Fatal(err)
	}
	android, err := fcm.New(fcm.Options{Account: account, URL: google.URL(), RootCAs: google.Roots()})
	if err != nil {
		t.Fatal(err)
	}
	sender := push.ByPlatform{push.IOS: ios, push.Android: android}
	for _, n := range pushes {
		install(n, apple, google)
		if err := sender.Send(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	return got{apple.Sent(), google.Sent()}
}

// sendWith sends the pushes with the libraries.
func sendWith(t *testing.T, python, roots string, pushes []push.Notification, keyText string, apple *pushtest.APNs, google *pushtest.FCM) got {
	t.Helper()
	job := map[string]any{
		"apns_url": apple.URL(), "apns_key": keyText, "key_id": apple.KeyID, "team_id": apple.TeamID, "topic": apple.Topic,
		"fcm_url": google.URL(), "account": json.RawMessage(google.Account()),
	}
	var ios, android []map[string]any
	for _, n := range pushes {
		one := map[string]any{"token": n.Token, "ttl": int(n.TTL / time.Second), "collapse": n.Collapse, "fid": n.Address == push.InstallationID}
		if n.Platform == push.IOS {
			one["payload"] = json.RawMessage(n.Payload)
			one["type"] = "alert"
			one["priority"] = 10
			if !push.Visible(n.Payload) {
				one["type"] = "background"
				one["priority"] = 5
			}
			ios = append(ios, one)
			continue
		}
		var p struct {
			Message json.RawMessage `json:"fcmV1Message"`
		}
		if err := json.Unmarshal(n.Payload, &p); err != nil {
			t.Fatal(err)
		}
		one["payload"] = p.Message
		android = append(android, one)
	}
	job["apns"] = ios
	job["fcm"] = android
	in, err := json.Marshal(job)
	if err != nil {
		t.Fatal(err)
	}
	script, err := filepath.Abs("../../../.ci/push_libraries.py")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), python, "-W", "ignore", script)
	cmd.Stdin = bytes.NewReader(in)
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+roots, "REQUESTS_CA_BUNDLE="+roots)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("push_libraries.py failed: %v\n%s", err, out)
	}
	return got{apple.Sent(), google.Sent()}
}

func sameJSON(t *testing.T, what string, a, b []byte) {
	t.Helper()
	var x, y any
	if json.Unmarshal(a, &x) != nil || json.Unmarshal(b, &y) != nil || !reflect.DeepEqual(x, y) {
		t.Errorf("%s: the bodies differ:\n  %s\n  %s", what, a, b)
	}
}

// sameAPNs compares two requests to APNs. It ignores Apns-Id, which each sender chooses, and allows
// Apns-Expiration to differ slightly, because it depends on the time of sending.
func sameAPNs(t *testing.T, ours, theirs pushtest.Sent) {
	t.Helper()
	if ours.Path != theirs.Path || ours.Status != 200 || theirs.Status != 200 || theirs.Proto != ours.Proto {
		t.Errorf("APNs: ours is %s %s %d and the library's %s %s %d, want the same request and status 200", ours.Proto, ours.Path, ours.Status, theirs.Proto, theirs.Path, theirs.Status)
	}
	sameJSON(t, "APNs", ours.Body, theirs.Body)
	relevantHeaders := func(s pushtest.Sent) map[string]string {
		all := map[string]string{}
		for name := range s.Header {
			if strings.HasPrefix(name, "Apns-") && name != "Apns-Id" && name != "Apns-Expiration" {
				all[name] = s.Header.Get(name)
			}
		}
		return all
	}
	if a, b := relevantHeaders(ours), relevantHeaders(theirs); !maps.Equal(a, b) {
		t.Errorf("APNs: the headers differ:\n  %v\n  %v", a, b)
	}
	expires := func(s pushtest.Sent) float64 {
		n, _ := strconv.ParseFloat(s.Header.Get("Apns-Expiration"), 64)
		return n
	}
	if a, b := expires(ours), expires(theirs); (a == 0) != (b == 0) || math.Abs(a-b) > 120 {
		t.Errorf("APNs: the expirations are %v and %v, want them within 120 seconds of each other", a, b)
	}
	for _, s := range []pushtest.Sent{ours, theirs} {
		if parts := strings.Split(s.Header.Get("Authorization"), "."); len(parts) != 3 || !strings.HasPrefix(parts[0], "bearer ") {
			t.Errorf("APNs: no bearer token")
		}
	}
}

// sameFCM compares path, body and the kind of the credentials.
func sameFCM(t *testing.T, ours, theirs pushtest.Sent) {
	t.Helper()
	if ours.Path != theirs.Path || ours.Status != 200 || theirs.Status != 200 {
		t.Errorf("FCM: ours is %s %d and the library's %s %d, want the same path and status 200", ours.Path, ours.Status, theirs.Path, theirs.Status)
	}
	sameJSON(t, "FCM", ours.Body, theirs.Body)
	for _, s := range []pushtest.Sent{ours, theirs} {
		media, _, _ := strings.Cut(s.Header.Get("Content-Type"), ";")
		if media != "application/json" || !strings.HasPrefix(s.Header.Get("Authorization"), "Bearer ya29.") {
			t.Errorf("FCM: %q with %.12q, want JSON with a bearer token", media, s.Header.Get("Authorization"))
		}
	}
}
