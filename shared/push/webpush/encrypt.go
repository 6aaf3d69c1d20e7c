package webpush

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

const (
	saltSize   = 16
	recordSize = 4096
	lastRecord = 2 // the delimiter that ends the only record
)

// newP256Key draws a key from random. The standard library's GenerateKey ignores its reader.
func newP256Key(random io.Reader) (*ecdh.PrivateKey, error) {
	var err error
	scalar := make([]byte, 32)
	for range 8 { // one value in 2^32 is not a valid scalar
		if _, err = io.ReadFull(random, scalar); err != nil {
			break
		}
		var key *ecdh.PrivateKey
		if key, err = ecdh.P256().NewPrivateKey(scalar); err == nil {
			return key, nil
		}
	}
	return nil, fmt.Errorf("failed to generate a key: %w", err)
}

// encrypt makes the body of a push: RFC 8291, section 3.4, in the coding aes128gcm of RFC 8188. It
// reads the sender's key from random, then the salt.
func (s *subscription) encrypt(plaintext []byte, random io.Reader) ([]byte, error) {
	own, err := newP256Key(random)
	if err != nil {
		return nil, err
	}
	salt := make([]byte, saltSize)
	if _, err := io.ReadFull(random, salt); err != nil {
		return nil, fmt.Errorf("failed to generate a salt: %w", err)
	}
	aead, nonce, err := s.cipher(own, salt)
	if err != nil {
		return nil, fmt.Errorf("failed to encrypt a push: %w", err)
	}
	public := own.PublicKey().Bytes()
	header := append(binary.BigEndian.AppendUint32(salt, recordSize), byte(len(public)))
	return aead.Seal(append(header, public...), nonce, append(slices.Clip(plaintext), lastRecord), nil), nil
}

func (s *subscription) cipher(own *ecdh.PrivateKey, salt []byte) (_ cipher.AEAD, nonce []byte, _ error) {
	shared, err := own.ECDH(s.key)
	if err != nil {
		return nil, nil, err
	}
	secret, err := hkdf.Key(sha256.New, shared, s.auth, "WebPush: info\x00"+string(s.key.Bytes())+string(own.PublicKey().Bytes()), 32)
	if err != nil {
		return nil, nil, err
	}
	key, err := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: aes128gcm\x00", 16)
	if err != nil {
		return nil, nil, err
	}
	if nonce, err = hkdf.Key(sha256.New, secret, salt, "Content-Encoding: nonce\x00", 12); err != nil {
		return nil, nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, nil, err
	}
	aead, err := cipher.NewGCM(block)
	return aead, nonce, err
}
