package aelos

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"golang.org/x/crypto/curve25519"
	"golang.org/x/crypto/nacl/box"
)

// PublicKey is an X25519 public key.
type PublicKey [32]byte

// KeyPair is an X25519 key pair, static or ephemeral.
type KeyPair struct {
	Public PublicKey
	secret [32]byte
}

// GenerateKeyPair makes a key pair: crypto_box_keypair.
func GenerateKeyPair(random io.Reader) (KeyPair, error) {
	public, secret, err := box.GenerateKey(random)
	if err != nil {
		return KeyPair{}, fmt.Errorf("failed to generate a key: %w", err)
	}
	return KeyPair{Public: *public, secret: *secret}, nil
}

// Secret returns the 32 bytes of the secret key, as libsodium has them. Save them where only their owner can read them,
// and load them with [KeyPairFromSecret].
func (k KeyPair) Secret() []byte { return k.secret[:] }

// KeyPairFromSecret restores a key pair from the result of [KeyPair.Secret].
func KeyPairFromSecret(secret []byte) (KeyPair, error) {
	var k KeyPair
	if len(secret) != len(k.secret) {
		return KeyPair{}, fmt.Errorf("failed to load a key: it must have %d bytes, not %d", len(k.secret), len(secret))
	}
	copy(k.secret[:], secret)
	public, err := curve25519.X25519(secret, curve25519.Basepoint)
	if err != nil {
		return KeyPair{}, fmt.Errorf("failed to load a key: %w", err)
	}
	k.Public = PublicKey(public)
	return k, nil
}

const nonceSize = 24

// ErrBox says that a sealed blob was not made by the holder of the expected key. Tampering
// and impersonation cannot be told apart, and a retry does not help.
var ErrBox = errors.New("sealed blob cannot be decrypted")

// sealBox seals a message as one self-contained blob: a random nonce, then
// crypto_box_easy.
func sealBox(random io.Reader, message []byte, to PublicKey, from KeyPair) (string, error) {
	var nonce [nonceSize]byte
	if _, err := io.ReadFull(random, nonce[:]); err != nil {
		return "", fmt.Errorf("failed to generate a nonce: %w", err)
	}
	sealed := box.Seal(nonce[:], message, &nonce, (*[32]byte)(&to), &from.secret)
	return base64.StdEncoding.EncodeToString(sealed), nil
}

// openBox opens a blob made by sealBox. The message must have 32 bytes, as the handshake seals only
// keys and the seed.
func openBox(blob string, from PublicKey, to KeyPair) ([32]byte, error) {
	sealed, err := base64.StdEncoding.DecodeString(blob)
	if err != nil || len(sealed) < nonceSize {
		return [32]byte{}, ErrBox
	}
	nonce := [nonceSize]byte(sealed)
	message, ok := box.Open(nil, sealed[nonceSize:], &nonce, (*[32]byte)(&from), &to.secret)
	if !ok || len(message) != 32 {
		return [32]byte{}, ErrBox
	}
	return [32]byte(message), nil
}
