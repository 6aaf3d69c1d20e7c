// Package readable turns text as programs write it into text for a phone: it decodes it, applies or drops what was
// meant for a terminal, and cuts a notification that is too long.
//
// Control characters that it does not understand stay in the text. The app shows them as marks.
package readable

import (
	"net/http"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"blindpost/internal/util/textfile"
)

// Decode returns text as valid UTF-8. It reads UTF-8, and UTF-16 with a byte order mark. Of anything else it keeps each
// ASCII byte, and replaces what is not UTF-8 by U+FFFD. doubt then has the cause and the cure, in words that can follow
// "the text".
func Decode(data []byte) (text, doubt string) {
	converted, isIntact := textfile.ToUTF8(data)
	if !isIntact {
		return withMarks(data), damagedUTF16
	}
	text = withMarks(converted)
	switch {
	case !utf8.Valid(converted):
		doubt = notUTF8
	case strings.Contains(text, "\x00") && (hasSpacedNULs(text) || IsBinary(data)):
		doubt = "has NUL bytes, so it may be binary, or UTF-16 without a byte order mark; convert it to UTF-8 with iconv"
	case strings.Contains(text, "\x1b$"):
		doubt = "seems to be ISO-2022; convert it to UTF-8 with iconv"
	}
	return text, doubt
}

const (
	notUTF8      = "is not UTF-8, so some characters are replaced by marks; convert it with iconv"
	damagedUTF16 = "is UTF-16 that is damaged or mixed with another encoding, so some characters are wrong; write all of it as UTF-8"
)

// withMarks replaces what is not UTF-8 by U+FFFD.
func withMarks(data []byte) string {
	if utf8.Valid(data) {
		return string(data)
	}
	text, _ := unicode.UTF8.NewDecoder().Bytes(data) // it never fails
	return string(text)
}

// IsPicture reports whether data is the beginning of a picture in a common format.
func IsPicture(data []byte) bool {
	kind := http.DetectContentType(data)
	if kind == "image/bmp" { // which any text that begins with "BM" would be; these bytes of its header are reserved
		return len(data) >= 10 && string(data[6:10]) == "\x00\x00\x00\x00"
	}
	return strings.HasPrefix(kind, "image/") && IsBinary(data)
}
