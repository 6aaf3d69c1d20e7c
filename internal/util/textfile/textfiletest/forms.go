// Package textfiletest writes text in the ways that editors and shells save it, for the
// tests of everything that reads a file.
package textfiletest

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms returns text, which has "\n" as its line ending, in every form that must be read
// like text itself, by the name of the form.
func Forms(text string) map[string][]byte {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string][]byte{
		"UTF-8":        []byte(text),
		"BOM":          []byte("\ufeff" + text),
		"CRLF":         []byte(crlf),
		"CR":           []byte(strings.ReplaceAll(text, "\n", "\r")),
		"BOM and CRLF": []byte("\ufeff" + crlf),
		"UTF-16LE":     encode("\ufeff"+crlf, binary.LittleEndian),
		"UTF-16BE":     encode("\ufeff"+text, binary.BigEndian),
	}
}

func encode(text string, order binary.AppendByteOrder) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}
