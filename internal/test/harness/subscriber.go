package harness

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"testing"
)

// Subscriber has a browser's keys for one Web Push subscription.
type Subscriber struct {
	// Token is what the phone gives the relay.
	Token string

	key  *ecdh.PrivateKey
	auth []byte
}

// NewSubscriber subscribes at any endpoint.
func NewSubscriber(t testing.TB, endpoint string) Subscriber {
	t.Helper()
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	check(t, err)
	auth := []byte(rand.Text()[:16])
	encode := base64.RawURLEncoding.EncodeToString
	token := fmt.Sprintf(`{"endpoint":%q,"keys":{"p256dh":%q,"auth":%q}}`, endpoint, encode(key.PublicKey().Bytes()), encode(auth))
	return Subscriber{Token: token, key: key, auth: auth}
}

// Subscription returns a push token for any endpoint.
func Subscription(t testing.TB, endpoint string) string {
	t.Helper()
	return NewSubscriber(t, endpoint).Token
}

// Open decrypts the body of a push as a browser does (RFC 8291), and returns what the service worker gets.
func (s Subscriber) Open(t testing.TB, body []byte) []byte {
	t.Helper()
	derive := func(secret, salt []byte, info string, size int) []byte {
		key, err := hkdf.Key(sha256.New, secret, salt, info, size)
		check(t, err)
		return key
	}
	salt := body[:16]
	sender := body[21:86]
	senderKey, err := ecdh.P256().NewPublicKey(sender)
	check(t, err)
	secret, err := s.key.ECDH(senderKey)
	check(t, err)
	ikm := derive(secret, s.auth, "WebPush: info\x00"+string(s.key.PublicKey().Bytes())+string(sender), 32)
	block, err := aes.NewCipher(derive(ikm, salt, "Content-Encoding: aes128gcm\x00", 16))
	check(t, err)
	aead, err := cipher.NewGCM(block)
	check(t, err)
	padded, err := aead.Open(nil, derive(ikm, salt, "Content-Encoding: nonce\x00", 12), body[86:], nil)
	check(t, err)
	return bytes.TrimSuffix(bytes.TrimRight(padded, "\x00"), []byte{2})
}
