package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding is the cause of an error about text that cannot be decoded with certainty.
var ErrEncoding = errors.New("save the file as UTF-8")

const bom = "\ufeff"

// Decode converts text to UTF-8 with "\n" as its line ending. It reads UTF-8, and UTF-16 with a byte order mark, and
// refuses anything else. It also drops a mark at the start of a later line, which joining two files leaves there.
// Decode does not modify data, but may return it.
func Decode(data []byte) ([]byte, error) {
	text, isIntact := ToUTF8(data)
	if !isIntact {
		return nil, fmt.Errorf("the text is UTF-16 that is damaged, or has a line in another encoding: %w", ErrEncoding)
	}
	text = replace(replace(text, "\r\n", "\n"), "\r", "\n")
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if bytes.IndexByte(line, 0) >= 0 { // Windows PowerShell's >> appends UTF-16 to a file of any encoding
			return nil, fmt.Errorf("line %d has a NUL byte, as binary data and UTF-16 without a byte order mark have: %w", number, ErrEncoding)
		}
		if !utf8.Valid(line) {
			return nil, fmt.Errorf("line %d is binary or in another encoding: %w", number, ErrEncoding)
		}
	}
	return dropMarks(text), nil
}

// ToUTF8 is the first step of [Decode]: it decodes text that begins with a byte order mark, and returns anything else
// as it is. isIntact is false for UTF-16 that is damaged, or to which another shell has appended 8-bit text.
func ToUTF8(data []byte) (text []byte, isIntact bool) {
	if !HasUTF16Mark(data) {
		return bytes.TrimPrefix(data, []byte(bom)), true
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	return text, err == nil && !bytes.ContainsRune(text, utf8.RuneError) && !narrowLine().Match(data[2:])
}

// HasUTF16Mark reports whether data begins with the byte order mark of UTF-16.
func HasUTF16Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// narrowLine matches the start or the end of a line of 8-bit text in UTF-16. Such a line decodes as valid CJK
// characters, so a setting would vanish into the comment before it, and a command would be hidden from a request.
var narrowLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|\n\x00|\x00\n)[ -~]{8}|[^\x00]\n$`)
})

// dropMarks removes the byte order marks at the start of each line.
func dropMarks(text []byte) []byte {
	if !bytes.Contains(text, []byte(bom)) {
		return text
	}
	clean := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		for bytes.HasPrefix(line, []byte(bom)) {
			line = line[len(bom):]
		}
		clean = append(clean, line...)
	}
	return clean
}

// replace is bytes.ReplaceAll without the copy if there is nothing to replace.
func replace(data []byte, old, with string) []byte {
	if !bytes.Contains(data, []byte(old)) {
		return data
	}
	return bytes.ReplaceAll(data, []byte(old), []byte(with))
}
