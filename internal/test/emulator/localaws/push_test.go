//go:build aws

package localaws_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/suite"
	"blindpost/shared/client/skald"
)

const (
	apnsARN = "arn:aws:secretsmanager:" + localaws.Region + ":000000000000:secret:apns"
	fcmARN  = "arn:aws:secretsmanager:" + localaws.Region + ":000000000000:secret:fcm"
)

// providers are mocks of APNs and FCM, which the functions call directly.
type providers struct {
	apple  *pushtest.APNs
	google *pushtest.FCM
	key    string
}

// direct makes the functions wake phones without SNS. The credentials are in Secrets Manager.
func direct(t *testing.T, o localaws.Options) (*providers, localaws.Options) {
	t.Helper()
	p := &providers{}
	key, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	p.key = key
	if p.apple, err = pushtest.NewAPNs(public, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.apple.Close)
	if p.google, err = pushtest.NewFCM(nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.google.Close)
	roots := filepath.Join(t.TempDir(), "roots.pem")
	if err := os.WriteFile(roots, slices.Concat(p.apple.PEM(), p.google.PEM()), 0o600); err != nil {
		t.Fatal(err)
	}
	o.NoSNS = true
	o.Secrets = map[string]string{apnsARN: key, fcmARN: p.google.Account()}
	o.Env = append(slices.Clone(o.Env), "SSL_CERT_FILE="+roots,
		"BLINDPOST_PUSH_APNS_KEY_ARN="+apnsARN, "BLINDPOST_PUSH_APNS_KEY_ID="+p.apple.KeyID, "BLINDPOST_PUSH_APNS_TEAM_ID="+p.apple.TeamID,
		"BLINDPOST_PUSH_APNS_TOPIC="+p.apple.Topic, "BLINDPOST_PUSH_APNS_URL="+p.apple.URL(),
		"BLINDPOST_PUSH_FCM_ACCOUNT_ARN="+fcmARN, "BLINDPOST_PUSH_FCM_URL="+p.google.URL())
	return p, o
}

// The compiled functions wake an absent iPhone and an absent Android phone through APNs and FCM
// themselves. The first attempt gets a 503.
func TestDirectPush(t *testing.T) {
	p, o := direct(t, localaws.Options{Env: highLimits})
	f := open(t, plan{stack: o})
	const android = "registration:token-of-the-android-phone"
	ios := strings.Repeat("0a1b2c3d", 8)
	p.google.Install(android)
	p.apple.Install(ios)
	for _, tt := range []struct {
		token    string
		platform skald.Platform
		inject   func(func() pushtest.Fault)
		sent     func() []pushtest.Sent
		content  string
	}{
		{android, skald.PlatformAndroid, p.google.Inject, p.google.Sent, `"c":"`},
		{ios, skald.PlatformIOS, p.apple.Inject, p.apple.Sent, `"mutable-content":1`},
	} {
		var refused atomic.Bool
		tt.inject(func() pushtest.Fault { refused.Store(true); return pushtest.Fault{Status: 503} })
		h, agent := f.householdWith(tt.token, tt.platform)
		agent.send(h.letter(0))
		agent.barrier()
		suite.Eventually(t, waitTimeout, "the provider to be asked", refused.Load)
		tt.inject(nil)
		var got []pushtest.Sent
		suite.Eventually(t, waitTimeout, "a push to "+tt.token, func() bool {
			got = append(got, tt.sent()...)
			return len(got) > 0
		})
		if s := got[0]; s.Status != 200 || s.Target != tt.token || s.Proto != "HTTP/2.0" || !bytes.Contains(s.Body, []byte(tt.content)) {
			t.Errorf("%s got %d for %s over %s: %s, want 200 over HTTP/2.0 with %s", tt.token, s.Status, s.Target, s.Proto, s.Body, tt.content)
		}
		h.dialPhone().wantLetters(0, 0, false) // a push takes nothing out of the mailbox
	}
	for _, secret := range append(strings.Split(p.key, "\n")[1:3], android, ios, "BEGIN PRIVATE", "letter 0 of a test", "bearer ", "ya29.") {
		if strings.Contains(f.Log.String(), secret) {
			t.Errorf("the log holds %q", secret)
		}
	}
}
