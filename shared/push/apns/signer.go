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

	"blindpost/internal/util/pemfile"
)

// APNs accepts a provider token for an hour, and rejects a new one within 20 minutes of the last.
// So time is divided into periods, with one token each. A token is backdated by a few minutes, in
// case the local clock is fast. A token that is first used at the end of its period is still kept
// for 20 minutes, and is then at most 55 minutes old.
//
// The signature is deterministic, so all processes with the same key send the same token, and a
// process that keeps restarting does not create new ones.
const (
	period   = 30 * time.Minute
	backdate = 5 * time.Minute
	minUse   = 20 * time.Minute
)

// signer makes the provider tokens. It is safe for concurrent use.
type signer struct {
	key           *ecdsa.PrivateKey
	keyID, teamID string

	mu        sync.Mutex
	issued    int64
	token     string
	firstUsed time.Time // when token was first used
}

// tokenAt returns the provider token to use at now.
func (s *signer) tokenAt(now time.Time) (string, error) {
	seconds := int64(period / time.Second)
	start := now.Unix() - int64(backdate/time.Second)
	issued := start - start%seconds
	s.mu.Lock()
	defer s.mu.Unlock()
	if used := now.Sub(s.firstUsed); s.token != "" && (s.issued == issued || (used >= 0 && used < minUse)) {
		return s.token, nil
	}
	token, err := s.sign(issued)
	if err != nil {
		return "", err
	}
	s.issued = issued
	s.token = token
	s.firstUsed = now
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

// ReadKey parses the contents of a .p8 key file from Apple. Its errors never quote the text.
func ReadKey(text string) (*ecdsa.PrivateKey, error) {
	file, err := pemfile.Parse("", []byte(text))
	var parsed crypto.Signer
	if err == nil {
		parsed, err = file.PrivateKey()
	}
	if err != nil {
		return nil, fmt.Errorf("not a valid APNs key (Apple's .p8 file): %w", err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errors.New("not a valid APNs key: it must be on the curve P-256")
	}
	return key, nil
}
