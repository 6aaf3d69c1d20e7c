package skald

import (
	"crypto/sha256"
	"errors"
	"math/big"
	"slices"
)

const (
	// shortSecretSize is how many bytes of a token a short link carries: 128 bits.
	shortSecretSize = 16
	// shortFormat is the first byte of a short link's number. It is not zero, so that no leading byte is lost.
	shortFormat = 1
	// shortMarker stands between the app's URL and the number.
	shortMarker = "#p="
	tokenDomain = "blindpost-pairing-token-v1"
)

// withDerivedHalf replaces the second half of a token with a hash of the first, so that a short link needs to
// carry only the first half.
func (t PairingToken) withDerivedHalf() PairingToken {
	sum := sha256.Sum256(slices.Concat([]byte(tokenDomain), []byte{0}, t[:shortSecretSize]))
	copy(t[shortSecretSize:], sum[:])
	return t
}

// ShortLink returns a link for a small QR code. It works only for a code of [Agent.StartShortPairing],
// and only in a web app that reads short links and whose own relay is q.RelayURL, because the link
// does not name the relay. The link holds the pairing token: show it, do not log it.
//
// The fragment is one decimal number, which a QR code stores in 10 bits for 3 digits. Its bytes are the
// format, the agent's two keys, half of the token, the computer's name, and the first byte of the
// SHA-256 of all these.
func (q PairingQR) ShortLink(appURL, computer string) (string, error) {
	if err := q.check(); err != nil {
		return "", err
	}
	if q.Token != q.Token.withDerivedHalf() {
		return "", errors.New("failed to make a short link: the code is not from StartShortPairing")
	}
	packed := slices.Concat([]byte{shortFormat}, q.AgentKey[:], q.AgentExchange[:], q.Token[:shortSecretSize], []byte(computer))
	sum := sha256.Sum256(packed)
	return appURL + shortMarker + new(big.Int).SetBytes(append(packed, sum[0])).String(), nil
}
