package webpush

import (
	"bytes"
	"strings"
	"testing"

	"blindpost/shared/push"
)

// If a subscription names a valid app URL in "navigate", the payload is wrapped as a Declarative Web Push, which a
// browser can show without its service worker. A payload that would become too large stays unwrapped.
func TestDeclarativePush(t *testing.T) {
	plaintext := func(navigate string, payload []byte) []byte {
		t.Helper()
		sub, err := New(nil, Options{}).parse(`{"navigate":` + navigate + "," + token("https://web.push.apple.com")[1:])
		if err != nil {
			t.Fatal(err)
		}
		return sub.plaintext(payload)
	}
	const app = `"https://relay.example/app/"`
	wake := []byte(`{"ns":"ab","wake":true,"title":"","body":"Open the app"}`)
	const want = `{"web_push":8030,"mutable":true,"notification":{"title":"Blindpost","body":"Open the app","navigate":` + app +
		`,"mutable":true,"data":{"ns":"ab","wake":true}}}`
	if got := plaintext(app, wake); string(got) != want {
		t.Errorf("plaintext = %s, want %s", got, want)
	}

	for _, unusable := range []string{`null`, `7`, `"app/"`, `"javascript:1"`, `"https://a/` + strings.Repeat("x", maxNavigate) + `"`} {
		if got := plaintext(unusable, wake); !bytes.Equal(got, wake) {
			t.Errorf("with %s the push is %s, want the payload unchanged", unusable, got)
		}
	}
	full := []byte(`{"c":"` + strings.Repeat("A", push.MaxWebPayload-8) + `"}`)
	if got := plaintext(app, full); !bytes.Equal(got, full) {
		t.Errorf("a message that only just fits has become %d bytes, want it unchanged", len(got))
	}
}
