package suite

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Secrets detects leaks. It collects the keys, tokens, nonces and payloads of a run, in every
// encoding in which they may appear in a text. A secret counts as leaked if its first half appears,
// so a log may still name a key by eight hex digits.
type Secrets struct {
	mu sync.Mutex
	n  int
	// forms indexes the encodings by their first bytes, so that one pass over a text finds them
	// all. coarse is a bit filter over the same prefixes, which makes that pass fast.
	forms  map[[formStart]byte][]form
	coarse [1 << 16 / 64]uint64
}

// formStart is the minimum length at which a match is no coincidence.
const formStart = 8

// form is one encoding of the secret named of.
type form struct {
	text []byte
	of   string
}

// NewSecrets returns an empty set.
func NewSecrets() *Secrets { return &Secrets{forms: make(map[[formStart]byte][]form)} }

// AddToken adds a token, both as text and decoded from base64.
func (s *Secrets) AddToken(of, token string) {
	s.Add(of, []byte(token))
	if b, err := base64.RawURLEncoding.DecodeString(token); err == nil {
		s.Add(of, b)
	}
}

// Add adds a secret. of names it in reports, such as "a key".
func (s *Secrets) Add(of string, secret []byte) {
	if len(secret) < formStart {
		panic("suite: a secret is too short to be found")
	}
	secret = bytes.Clone(secret)
	half := secret[:max(formStart, len(secret)/2)]
	texts := [][]byte{
		half,
		[]byte(hex.EncodeToString(half)),
		[]byte(strings.ToUpper(hex.EncodeToString(half))),
		[]byte(strings.Trim(fmt.Sprint(half), "[]")), // as %v prints bytes
		[]byte(quotedStart(secret, half)),
		[]byte(strings.Trim(fmt.Sprintf("%#v", half), "[]byte{}")),
	}
	// In base64 of something longer, it can begin at any of three places.
	for skip := range 3 {
		whole := half[skip : skip+(len(half)-skip)/3*3]
		texts = append(texts,
			[]byte(base64.StdEncoding.EncodeToString(whole)),
			[]byte(base64.URLEncoding.EncodeToString(whole)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.n++
	for _, text := range texts {
		if len(text) < formStart {
			continue // three bytes in base64, at the end of a short secret
		}
		start := [formStart]byte(text)
		s.forms[start] = append(s.forms[start], form{text, of})
		h := coarseHash(text)
		s.coarse[h/64] |= 1 << (h % 64)
	}
}

// quotedStart returns the common prefix of whole and half as %q prints them. The two may differ
// before the end of half, because a character may span that boundary.
func quotedStart(whole, half []byte) string {
	a := strconv.Quote(string(whole))
	b := strconv.Quote(string(half))
	n := 1
	for n < len(b)-1 && a[n] == b[n] {
		n++
	}
	return b[1:n]
}

func coarseHash(b []byte) uint32 {
	return binary.LittleEndian.Uint32(b) * 0x9e3779b1 >> 16
}

// Count returns how many secrets are known.
func (s *Secrets) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.n
}

// In returns the name of a secret that appears in text, or "".
func (s *Secrets) In(text []byte) string { return s.Find(text, "") }

// Find is [Secrets.In] for secrets whose name begins with kind.
func (s *Secrets) Find(text []byte, kind string) (of string) {
	s.each(text, func(f form) bool {
		if strings.HasPrefix(f.of, kind) {
			of = f.of
		}
		return of == ""
	})
	return of
}

// each calls found for each match in text, until found returns false.
func (s *Secrets) each(text []byte, found func(form) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range len(text) - formStart + 1 {
		if h := coarseHash(text[i:]); s.coarse[h/64]&(1<<(h%64)) == 0 {
			continue
		}
		for _, f := range s.forms[[formStart]byte(text[i:])] {
			if bytes.HasPrefix(text[i:], f.text) && !found(f) {
				return
			}
		}
	}
}

// WantSilentLog fails the test if the log contains a secret.
func (s *Secrets) WantSilentLog(t testing.TB, log []byte) {
	t.Helper()
	told := make(map[string]bool)
	s.each(log, func(f form) bool { told[f.of] = true; return true })
	for _, what := range slices.Sorted(maps.Keys(told)) {
		t.Errorf("the relay's log tells %s", what)
	}
	t.Logf("searched %d bytes of log for %d secrets", len(log), s.Count())
}
