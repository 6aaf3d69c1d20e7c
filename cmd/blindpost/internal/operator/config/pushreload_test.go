package config

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/shared/push"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
)

// pushRelay is the part of a running relay that sends pushes and reloads their credentials.
type pushRelay struct {
	t        *testing.T
	folder   string
	pushes   provider.Providers
	reloader *Reloader
	log      bytes.Buffer
}

func (r *pushRelay) write(name, content string) string {
	r.t.Helper()
	path := filepath.Join(r.folder, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return path
}

// start reads the settings from the file "settings", and the credential from the file "secret".
func (r *pushRelay) start(file settings.Key[string], o provider.Options) {
	r.t.Helper()
	args := []string{"--config", filepath.Join(r.folder, "settings"), "--" + file.Name, filepath.Join(r.folder, "secret")}
	v, err := Parse(args, io.Discard)
	if err != nil {
		r.t.Fatal(err)
	}
	o.Log = slog.New(slog.NewTextHandler(&r.log, nil))
	r.pushes = ReloadablePushProviders(v, Reparse(args), o)
	if err := r.pushes.Read(r.t.Context(), v); err != nil {
		r.t.Fatal(err)
	}
	r.reloader = NewReloader(v, Reparse(args), func(settings.Values) {}, o.Log)
	for s, reread := range r.pushes.Reloads() {
		r.reloader.AddFile(s, reread)
	}
}

// wantReload compares the files that a reload has taken, and the settings that need a restart.
func (r *pushRelay) wantReload(reread, needRestart string) {
	r.t.Helper()
	done := r.reloader.Reload(r.t.Context())
	if strings.Join(done.Reread, " ") != reread || strings.Join(done.NeedRestart, " ") != needRestart || len(done.Failed) > 0 {
		r.t.Errorf("Reload = %+v, want %q reread, %q needing a restart, and no failure", done, reread, needRestart)
	}
}

// appleRelay is a pushRelay with a mock of APNs, which knows one key and its id.
type appleRelay struct {
	pushRelay
	apple           *pushtest.APNs
	knownKey, other string
	ahead           atomic.Int64 // nanoseconds by which the relay's clock is ahead of APNs'
}

func newAppleRelay(t *testing.T) *appleRelay {
	known, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	apple, err := pushtest.NewAPNs(public, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(apple.Close)
	apple.Install(iPhone)
	r := &appleRelay{t: t, folder: t.TempDir(), apple: apple, knownKey: known, other: other}
	r.setKeyID(apple.KeyID)
	return r
}

func (r *appleRelay) setKeyID(id string) {
	r.write("settings", fmt.Sprintf("push-apns-key-id: %s\npush-apns-team-id: %s\npush-apns-topic: %s\npush-apns-url: %s\n",
		id, r.apple.TeamID, r.apple.Topic, r.apple.URL()))
}

func (r *appleRelay) startWith(key string) {
	r.write("secret", key)
	now := func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }
	r.start(settings.PushAPNsKeyFile, provider.Options{Now: now, RootCAs: r.apple.Roots()})
}

var iPhone = strings.Repeat("ab", 32)

func (r *appleRelay) push() error {
	return r.pushes.Send(r.t.Context(), push.Notification{Platform: push.IOS, Token: iPhone, Kind: push.Wake, Payload: []byte(`{"aps":{"alert":"x"}}`)})
}

func (r *appleRelay) wantPushAccepted() {
	r.t.Helper()
	if err := r.push(); err != nil {
		r.t.Errorf("a push to an iPhone = %v, want it accepted; the log is\n%s", err, &r.log)
	}
}

func TestReloadKeepsTheAPNsKeyWithItsID(t *testing.T) {
	r := newAppleRelay(t)
	r.startWith(r.knownKey)
	r.write("secret", r.other)
	r.setKeyID("NEWKEY1234")
	for range 2 {
		r.wantReload("", "push-apns-key-file push-apns-key-id")
		r.wantPushAccepted()
	}

	r.write("secret", r.knownKey)
	r.setKeyID(r.apple.KeyID)
	r.wantReload("", "")
	r.wantPushAccepted()
}

// The operator has yet to change the id, or has changed it in the service's flags.
func TestReloadKeepsTheAPNsKeyIfTheNewIDIsUnknown(t *testing.T) {
	r := newAppleRelay(t)
	r.startWith(r.knownKey)
	r.write("secret", r.other)
	r.wantReload("", "push-apns-key-file")
	r.wantPushAccepted()
	if !strings.Contains(r.log.String(), "InvalidProviderToken") {
		t.Errorf("the log is\n%s\nwant APNs' answer in it", &r.log)
	}
}

func TestReloadRepairsAWrongAPNsKey(t *testing.T) {
	r := newAppleRelay(t)
	r.startWith(r.other)
	r.write("secret", r.knownKey)
	r.wantReload("push-apns-key-file", "")
	r.wantPushAccepted()
}

// A restart would not help here, and with a broken settings file it would stop the relay.
func TestReloadFailsIfANewKeyCannotBeJudged(t *testing.T) {
	for name, spoil := range map[string]func(*appleRelay){
		"APNs is down":            func(r *appleRelay) { r.apple.Inject(func() pushtest.Fault { return pushtest.Fault{Status: 503} }) },
		"the settings are broken": func(r *appleRelay) { r.write("settings", "mailbox-cap: [1") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newAppleRelay(t)
			r.startWith(r.other)
			r.write("secret", r.knownKey)
			spoil(r)
			done := r.reloader.Reload(t.Context())
			if len(done.NeedRestart) > 0 || !strings.Contains(strings.Join(done.Failed, "\n"), "reload again") {
				t.Errorf("Reload = %+v, want a failure that says to reload again, and no restart", done)
			}

			r.apple.Inject(func() pushtest.Fault { return pushtest.Fault{} })
			r.setKeyID(r.apple.KeyID)
			r.wantReload("push-apns-key-file", "")
			r.wantPushAccepted()
		})
	}
}

// A refusal makes the relay read the key again without a reload. Here its cause is a wrong clock, which passes.
func TestRefusalKeepsTheAPNsKeyWithItsID(t *testing.T) {
	r := newAppleRelay(t)
	r.startWith(r.knownKey)
	r.write("secret", r.other)
	r.setKeyID("NEWKEY1234")
	r.ahead.Store(int64(3 * time.Hour))
	if err := r.push(); err == nil {
		t.Fatal("a push with a wrong clock was accepted, want a refusal")
	}
	r.ahead.Store(0)
	r.wantPushAccepted()
	if !strings.Contains(r.log.String(), "keeping the old push credential") {
		t.Errorf("the log is\n%s\nwant it to say that the old key is kept", &r.log)
	}
}

// A secret is meant for one address, and must not be sent to the previous one. These reloads open no connection.
func TestReloadKeepsASecretWithItsAddress(t *testing.T) {
	google, err := pushtest.NewFCM(time.Now)
	if err != nil {
		t.Fatal(err)
	}
	defer google.Close()
	for _, c := range []struct {
		file, address settings.Key[string]
		secret        func(version string) string
	}{
		{settings.PushGatewayTokenFile, settings.PushGateway, func(version string) string { return "token-" + version }},
		{settings.PushFCMAccountFile, settings.PushFCMURL, func(version string) string {
			return strings.ReplaceAll(google.Account(), "example-project", "project-"+version)
		}},
	} {
		t.Run(c.file.Name, func(t *testing.T) {
			r := &pushRelay{t: t, folder: t.TempDir()}
			address := c.address.Name + ": " + google.URL()
			r.write("settings", address)
			r.write("secret", c.secret("a"))
			r.start(c.file, provider.Options{Now: time.Now})

			r.write("secret", c.secret("b"))
			r.wantReload(c.file.Name, "")

			r.write("secret", c.secret("c"))
			r.write("settings", address+"\nmailbox-cap: nonsense")
			if done := r.reloader.Reload(t.Context()); !slices.Contains(done.Reread, c.file.Name) {
				t.Errorf("Reload with a mistake in another setting = %+v, want %s reread", done, c.file.Name)
			}

			r.write("secret", c.secret("d"))
			r.write("settings", address+"/other")
			r.wantReload("", strings.Join(slices.Sorted(slices.Values([]string{c.file.Name, c.address.Name})), " "))

			r.write("secret", c.secret("c"))
			r.write("settings", address)
			r.wantReload("", "") // so c has stayed in use
		})
	}
}
