package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrEncoding is the cause of an error about text that cannot be decoded with certainty.
var ErrEncoding = errors.New("save the file as UTF-8")

const (
	bom   = "\ufeff"
	bomLE = "\xff\xfe"
	bomBE = "\xfe\xff"
)

// Decode converts text to UTF-8 with "\n" as its line ending and without byte order marks.
// It reads UTF-8 and UTF-16 of either byte order, with or without a mark, and also drops a
// mark at the start of a later line, which joining two files leaves there. It refuses
// UTF-32, damaged UTF-16, and a mixture of UTF-8 and UTF-16.
//
// Bytes that are in none of these encodings are kept, for the caller's parser to check: a
// comment may be in Latin-1, and a secret may be random bytes. Decode does not modify data,
// but may return it.
func Decode(data []byte) ([]byte, error) {
	data, err := ToUTF8(data)
	if err != nil {
		return nil, err
	}
	data = replace(replace(data, "\r\n", "\n"), "\r", "\n")
	// Windows PowerShell's >> appends UTF-16 to a file of any encoding.
	if i := bytes.IndexByte(data, 0); i >= 0 && utf8.Valid(replace(data, bomLE, "")) {
		return nil, fmt.Errorf("line %d has a NUL byte, so the file is binary or partly UTF-16: %w", lastLine(data[:i]), ErrEncoding)
	}
	return dropMarks(data), nil
}

// ToUTF8 is the first step of [Decode]: it converts UTF-16, refuses UTF-32, and returns anything else as it is.
func ToUTF8(data []byte) ([]byte, error) {
	if isUTF32(data) {
		return nil, fmt.Errorf("the text is UTF-32: %w", ErrEncoding)
	}
	if order := utf16Order(data); order != nil {
		return fromUTF16(data, order)
	}
	return data, nil
}

func isUTF32(data []byte) bool {
	if len(data) < 8 {
		return false
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		first, second := order.Uint32(data), order.Uint32(data[4:])
		if (first == 0xfeff || isASCII(first)) && isASCII(second) {
			return true
		}
	}
	return false
}

// utf16Order is the byte order of UTF-16 text, and nil for anything else. Without a mark,
// the text must begin with an ASCII character and be at least half ASCII, as all of our
// formats are.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case bytes.HasPrefix(data, []byte(bomLE)):
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte(bomBE)):
		return binary.BigEndian
	case len(data) < 2:
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if !isASCII(uint32(order.Uint16(data))) {
			continue
		}
		ascii := 0
		for i := 0; i+1 < len(data); i += 2 {
			if isASCII(uint32(order.Uint16(data[i:]))) {
				ascii++
			}
		}
		if 2*ascii >= len(data)/2 {
			return order
		}
	}
	return nil
}

// isASCII reports whether c is a printable ASCII character or white space.
func isASCII(c uint32) bool { return (c >= ' ' && c <= '~') || c == '\t' || c == '\n' || c == '\r' }

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	text := make([]byte, 0, len(data)/2)
	for lineStart := true; len(data) > 0; {
		// ASCII that another tool has appended would decode as valid CJK characters.
		if (lineStart && beginsWithASCII(data)) || isLastASCIILine(data) {
			return nil, fmt.Errorf("the text is UTF-16, but line %d is not: %w", lastLine(text), ErrEncoding)
		}
		if len(data) == 1 {
			return nil, fmt.Errorf("the text is UTF-16, and ends in half a character in line %d: %w", lastLine(text), ErrEncoding)
		}
		r := rune(order.Uint16(data))
		data = data[2:]
		if utf16.IsSurrogate(r) {
			var low rune
			if len(data) >= 2 {
				low = rune(order.Uint16(data))
				data = data[2:]
			}
			r = utf16.DecodeRune(r, low)
			if r == utf8.RuneError {
				return nil, fmt.Errorf("the text is UTF-16, and has a broken character in line %d: %w", lastLine(text), ErrEncoding)
			}
		}
		text = utf8.AppendRune(text, r)
		lineStart = r == '\n'
	}
	return text, nil
}

// beginsWithASCII reports whether data begins with 8 bytes of ASCII text.
func beginsWithASCII(data []byte) bool { return len(data) >= 8 && allASCII(data[:8]) }

// isLastASCIILine reports whether data is the last bytes of a line of ASCII text. One byte
// may be left of it, or two, depending on the length of that line.
func isLastASCIILine(data []byte) bool {
	return len(data) <= 2 && data[len(data)-1] == '\n' && allASCII(data)
}

func allASCII(data []byte) bool {
	for _, b := range data {
		if !isASCII(uint32(b)) {
			return false
		}
	}
	return true
}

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

// lastLine is the number of the line in which text ends.
func lastLine(text []byte) int { return bytes.Count(text, []byte("\n")) + 1 }
