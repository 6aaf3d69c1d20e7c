package skald

import (
	"bytes"
	"crypto/sha256"
	"math/big"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// A short pairing link is one decimal number. Its bytes must be the format (1), the agent's two keys, the first
// half of the token, the computer's name and a checksum byte. The web app accepts 190 to 900 digits.
func TestAShortLinkHoldsItsCode(t *testing.T) {
	const app = "https://relay.example/app/"
	rapid.Check(t, func(t *rapid.T) {
		random := rapid.SliceOfN(rapid.Byte(), 128, 128).Draw(t, "random")
		id, err := GenerateIdentity(bytes.NewReader(random))
		if err != nil {
			t.Fatal(err)
		}
		q := PairingQR{RelayURL: "wss://relay.example/v1/ws", Namespace: id.Namespace(), AgentKey: id.PublicKey(), AgentExchange: id.ExchangeKey()}
		q.Token = PairingToken(random[96:]).withDerivedHalf()
		name := rapid.StringN(0, 60, -1).Draw(t, "computer")
		link, err := q.ShortLink(app, name)
		digits := strings.TrimPrefix(link, app+"#p=")
		number, ok := new(big.Int).SetString(digits, 10)
		if err != nil || !ok || len(digits) < 190 || len(digits) > 900 {
			t.Fatalf("ShortLink = %s, %v, want 190 to 900 digits", link, err)
		}
		want := slices.Concat([]byte{1}, q.AgentKey[:], q.AgentExchange[:], random[96:112], []byte(name))
		want = append(want, sha256.Sum256(want)[0])
		if got := number.Bytes(); !bytes.Equal(got, want) {
			t.Fatalf("the link holds %x, want %x", got, want)
		}
	})
}
