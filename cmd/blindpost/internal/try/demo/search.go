package demo

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// encodings returns the forms in which b could appear in a file or a log: raw, in hex, and within a
// longer base64 string.
func encodings(b []byte) [][]byte {
	if len(b) == 0 {
		return nil
	}
	digits := hex.EncodeToString(b)
	forms := [][]byte{b, []byte(digits), []byte(strings.ToUpper(digits))}
	// Base64 encodes three bytes as four characters, so the encoding of b depends on its offset modulo 3.
	for before := range 3 {
		text := base64.RawStdEncoding.EncodeToString(append(make([]byte, before), b...))
		// Keep only the characters whose six bits all come from b.
		first := (before*8 + 5) / 6
		last := (before + len(b)) * 8 / 6
		whole := text[first:last]
		forms = append(forms, []byte(whole), []byte(strings.NewReplacer("+", "-", "/", "_").Replace(whole)))
	}
	return forms
}

// containsEncoded reports whether haystack contains what in any of its encodings.
func containsEncoded(haystack, what []byte) bool {
	return slices.ContainsFunc(encodings(what), func(form []byte) bool { return bytes.Contains(haystack, form) })
}

// foundIn returns an error unless one of the contents has what in some encoding.
func foundIn(contents [][]byte, what []byte) error {
	if !slices.ContainsFunc(contents, func(content []byte) bool { return containsEncoded(content, what) }) {
		return errors.New("it is not there")
	}
	return nil
}

// notReadable returns an error if one of the contents has one of the texts in any encoding.
func notReadable(contents [][]byte, texts []string) error {
	for _, text := range texts {
		if foundIn(contents, []byte(text)) == nil {
			return fmt.Errorf("found %q", text)
		}
	}
	return nil
}
