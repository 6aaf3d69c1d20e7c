package skald

import (
	"crypto/rand"
	"strings"
	"testing"
)

// A short pairing link carries only the first half of the token, so ShortLink requires a token whose second half
// is derived from the first. Only the web app reads such links; internal/app/webapp/test/pairing.test.mjs tests that.
func TestShortLink(t *testing.T) {
	id, err := GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	q := PairingQR{RelayURL: "wss://relay.example/v1/ws", Namespace: id.Namespace(), AgentKey: id.PublicKey(), AgentExchange: id.ExchangeKey(), Token: PairingToken{1, 2, 3}}
	if _, err := q.ShortLink("https://relay.example/app/", ""); err == nil {
		t.Error("ShortLink with an ordinary token succeeded, want an error")
	}
	q.Token = q.Token.withDerivedHalf()
	link, err := q.ShortLink("https://relay.example/app/", "")
	digits, ok := strings.CutPrefix(link, "https://relay.example/app/#p=")
	if err != nil || !ok || len(digits) != 196 || strings.Trim(digits, "0123456789") != "" {
		t.Errorf("ShortLink = %s, %v, want 196 digits", link, err)
	}
	if _, _, err := ParsePairingLink(link); err == nil || !strings.Contains(err.Error(), "use the printed one") {
		t.Errorf("ParsePairingLink = %v, want an error that points to the printed link", err)
	}
}
