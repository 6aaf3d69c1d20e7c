package provider_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
)

// After a reload, the sender signs with the new APNs key. If the file holds no valid key, it keeps the previous one.
func TestReloadedKeySigns(t *testing.T) {
	known, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	unknown, _, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	apple, err := pushtest.NewAPNs(public, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	defer apple.Close()
	v := settings.Defaults()
	for name, text := range map[string]string{
		"push-apns-key-id": apple.KeyID, "push-apns-team-id": apple.TeamID, "push-apns-topic": apple.Topic, "push-apns-url": apple.URL(),
	} {
		if err := v.Set("", settings.Line, name, text); err != nil {
			t.Fatal(err)
		}
	}
	var file string
	p := provider.From(v, provider.Sources{APNs: provider.Credential{
		Key: settings.PushAPNsKeyFile, Read: func(context.Context) (string, error) { return file, nil },
	}}, provider.Options{Now: time.Now, Log: slog.New(slog.DiscardHandler), RootCAs: apple.Roots()})
	wantTaken := func(step string, want bool) {
		t.Helper()
		p.Checks(t.Context(), func(_ string, err error) {
			if (err == nil) != want {
				t.Errorf("%s: the check returned %v, want success: %t", step, err, want)
			}
		})
	}
	for _, step := range []struct {
		name, file             string
		changed, failed, taken bool
	}{
		{"a key that APNs does not know", unknown, true, false, false},
		{"the right key", known, true, false, true},
		{"the same with a BOM", "\ufeff" + known, false, false, true},
		{"emptied", "", false, true, true},
	} {
		file = step.file
		if changed, err := p.Reloads()[settings.PushAPNsKeyFile.It()](t.Context()); changed != step.changed || (err != nil) != step.failed {
			t.Errorf("%s: reload = %v, %v, want changed: %t, failed: %t", step.name, changed, err, step.changed, step.failed)
		}
		wantTaken(step.name, step.taken)
	}
	file = unknown
	p.Reread()
	wantTaken("after Reread", false)
}
