package apns

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"sync"
	"time"

	"blindpost/internal/pemfile"
)

// APNs takes a provider token for an hour, and wants no new one within 20 minutes. So the
// time is cut into periods, with one token each. It is dated a few minutes before its
// period, for the sake of a clock that is ahead. A token that is first used at the end of its period
// stays for 20 minutes all the same, and is then at most 55 minutes old.
//
// The signature is deterministic: all processes with the same key send the same token,
// and a process that starts again and again asks for no new one.
const (
	period = 30 * time.Minute
	ahead  = 5 * time.Minute
	hold   = 20 * time.Minute
)

// signer makes the provider tokens. It is safe for concurrent use.
type signer struct {
	key           *ecdsa.PrivateKey
	keyID, teamID string

	mu     sync.Mutex
	issued int64
	token  string
	first  time.Time // when it was first used
}

// at is the provider token to use at a time.
func (s *signer) at(now time.Time) (string, error) {
	seconds := int64(period / time.Second)
	start := now.Unix() - int64(ahead/time.Second)
	issued := start - start%seconds
	s.mu.Lock()
	defer s.mu.Unlock()
	if used := now.Sub(s.first); s.token != "" && (s.issued == issued || used >= 0 && used < hold) {
		return s.token, nil
	}
	token, err := s.sign(issued)
	if err != nil {
		return "", err
	}
	s.issued, s.token, s.first = issued, token, now
	return token, nil
}

func (s *signer) sign(issued int64) (string, error) {
	head, err := json.Marshal(struct {
		Algorithm string `json:"alg"`
		KeyID     string `json:"kid"`
	}{"ES256", s.keyID})
	if err != nil {
		return "", fmt.Errorf("failed to sign a provider token: %w", err)
	}
	claims, err := json.Marshal(struct {
		Issuer string `json:"iss"`
		Issued int64  `json:"iat"`
	}{s.teamID, issued})
	if err != nil {
		return "", fmt.Errorf("failed to sign a provider token: %w", err)
	}
	text := base64.RawURLEncoding.EncodeToString(head) + "." + base64.RawURLEncoding.EncodeToString(claims)
	digest := sha256.Sum256([]byte(text))
	der, err := s.key.Sign(nil, digest[:], crypto.SHA256) // deterministic without a source of randomness
	if err != nil {
		return "", fmt.Errorf("failed to sign a provider token: %w", err)
	}
	var points struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(der, &points); err != nil {
		return "", fmt.Errorf("failed to sign a provider token: %w", err)
	}
	signature := make([]byte, 64)
	points.R.FillBytes(signature[:32])
	points.S.FillBytes(signature[32:])
	return text + "." + base64.RawURLEncoding.EncodeToString(signature), nil
}

// ReadKey reads a key as Apple hands it out: a .p8 file. No error quotes the text.
func ReadKey(text string) (*ecdsa.PrivateKey, error) {
	file, err := pemfile.Parse("", []byte(text))
	var parsed crypto.Signer
	if err == nil {
		parsed, err = file.PrivateKey()
	}
	if err != nil {
		return nil, fmt.Errorf("this is no key of APNs, as Apple's .p8 file is: %w", err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errors.New("this is no key of APNs: it is not on the curve P-256")
	}
	return key, nil
}
