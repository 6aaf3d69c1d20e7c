package push_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"blindpost/shared/push"
)

var secret = push.Notification{
	Token:    "token-secret",
	Platform: push.IOS,
	Payload:  []byte("payload-secret"),
	Kind:     push.Content,
}

func wantNoSecret(t *testing.T, what, s string) {
	t.Helper()
	// Bytes print as numbers: 112 97 121 is "pay", 0x70, 0x61 too.
	for _, leak := range []string{"secret", "token-", "payload-", "112 97 121", "0x70, 0x61", "7061796c"} {
		if strings.Contains(s, leak) {
			t.Errorf("%s reveals a secret: %s", what, s)
		}
	}
}

func TestNotificationKeepsItsSecrets(t *testing.T) {
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
		wantNoSecret(t, verb, fmt.Sprintf(verb, secret))
		wantNoSecret(t, verb+" of a pointer", fmt.Sprintf(verb, &secret))
		wantNoSecret(t, verb+" inside", fmt.Sprintf(verb, struct{ N push.Notification }{secret}))
	}
	var out bytes.Buffer
	slog.New(slog.NewJSONHandler(&out, nil)).Info("m", "n", secret)
	slog.New(slog.NewTextHandler(&out, nil)).Info("m", "n", secret)
	wantNoSecret(t, "slog", out.String())
	if !strings.Contains(out.String(), `"platform":"ios","kind":"content"`) {
		t.Errorf("the log has %s, want the platform and the kind", out.String())
	}
}

func TestNames(t *testing.T) {
	tests := []struct {
		value fmt.Stringer
		want  string
	}{
		{push.IOS, "ios"}, {push.Android, "android"}, {push.Platform(0), "unknown"}, {push.Web, "web"}, {push.Platform(4), "unknown"},
		{push.Content, "content"}, {push.Wake, "wake"}, {push.OperatorNotice, "notice"}, {push.Kind(0), "unknown"}, {push.Kind(4), "unknown"},
	}
	for _, tt := range tests {
		if got := tt.value.String(); got != tt.want {
			t.Errorf("%T %d is called %q, want %q", tt.value, tt.value, got, tt.want)
		}
	}
}
