// Package readable turns text as programs write it into text for a phone: it decodes it, applies or drops what was
// meant for a terminal, and cuts a notification that is too long.
//
// Control characters that it does not understand stay in the text. The app shows them as marks.
package readable

import (
	"bytes"
	"net/http"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"blindpost/internal/util/textfile"
)

// Decode returns text as valid UTF-8. If it had to guess, doubt says why the text may be wrong, in words that can
// follow "the text".
func Decode(data []byte) (text, doubt string) {
	converted, err := textfile.ToUTF8(data)
	if err != nil {
		// Without the NUL bytes at least its ASCII can be read.
		text, _ = repair(bytes.ReplaceAll(data, []byte{0}, nil))
		return text, "is UTF-32, or UTF-16 that is damaged or mixed with another encoding, so some characters may be wrong"
	}
	return repair(converted)
}

// repair reads the bytes that are not UTF-8 as Windows-1252, the commonest other encoding and a superset of Latin-1.
func repair(data []byte) (text, doubt string) {
	text = strings.TrimPrefix(string(data), "\ufeff")
	if !utf8.ValidString(text) {
		var b strings.Builder
		for i, r := range text {
			if r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd") {
				r = charmap.Windows1252.DecodeByte(text[i])
			}
			b.WriteRune(r)
		}
		return b.String(), "is not UTF-8 and was read as Windows-1252 (Latin-1); convert another encoding with iconv"
	}
	switch {
	case strings.Contains(text, "\x00") && (hasUTF16(text) || IsBinary(data)):
		doubt = "has NUL bytes, so it may be binary or UTF-16"
	case strings.Contains(text, "\x1b$"):
		doubt = "seems to be ISO-2022; convert it with iconv"
	}
	return text, doubt
}

// IsPicture reports whether data is the beginning of a picture in a common format.
func IsPicture(data []byte) bool {
	kind := http.DetectContentType(data)
	if kind == "image/bmp" { // which any text that begins with "BM" would be; these bytes of its header are reserved
		return len(data) >= 10 && string(data[6:10]) == "\x00\x00\x00\x00"
	}
	return strings.HasPrefix(kind, "image/") && IsBinary(data)
}
