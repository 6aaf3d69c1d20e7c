package bridge

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
)

// minToken is the length of the shortest token that cannot be guessed through the bridge.
const minToken = 16

// makeToken writes a new token, unless the file exists. It has the form of ntfy's, by which clients tell a token
// from a password.
func makeToken(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	token := fmt.Sprintf("tk_%.29s\n", strings.ToLower(rand.Text()+rand.Text()))
	if err := atomicfile.Create(path, []byte(token), 0o600); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func readToken(path string) (string, error) {
	content, err := textfile.Read(path, textfile.MaxSecret)
	if err != nil {
		return "", fmt.Errorf("failed to read the token: %w", err)
	}
	token := textfile.Unquote(string(content))
	if len(token) < minToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s must hold one token of at least %d ASCII characters, without spaces", textfile.Redact(path), minToken)
	}
	return token, nil
}

// hasToken reports whether a request has the token in its Authorization header, or in the parameter auth: as such,
// or as ntfy has it there, the header's value in base64. Gotify's route has two more places.
func hasToken(r *http.Request, query url.Values, token string) bool {
	auth := query.Get("auth")
	offers := append(credentials(r.Header.Get("Authorization")), auth)
	offers = append(offers, credentials(decodeBase64(auth))...)
	offers = append(offers, gotifyCredentials(r, query)...)
	want := sha256.Sum256([]byte(token))
	found := 0
	for _, offer := range offers {
		got := sha256.Sum256([]byte(offer))
		found |= subtle.ConstantTimeCompare(got[:], want[:])
	}
	return found == 1
}

// credentials returns what may be the token in the value of an Authorization header. For Basic that is either
// part, because programs differ in which they let be empty.
func credentials(header string) []string {
	scheme, value, _ := strings.Cut(strings.TrimSpace(header), " ")
	value = strings.TrimSpace(value)
	switch strings.ToLower(scheme) {
	case "bearer":
		return []string{value}
	case "basic":
		return strings.SplitN(decodeBase64(value), ":", 2)
	}
	return nil
}

// decodeBase64 reads either alphabet, with or without padding. In a query a plus has become a space.
func decodeBase64(text string) string {
	decoded, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", " ", "-", "/", "_", "=", "").Replace(text))
	if err != nil {
		return ""
	}
	return string(decoded)
}
