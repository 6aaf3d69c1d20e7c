package readable

import (
	"bytes"
	"net/http"
	"strings"
	"unicode/utf8"

	"blindpost/internal/util/textfile"
)

// IsBinary reports whether data is a file such as a picture, and not text in some encoding. NUL bytes alone do not
// decide that: logs get them from device trees, /proc, `find -print0` and truncated files.
func IsBinary(data []byte) bool {
	data, _ = textfile.ToUTF8(data) // the start of a text may end within a character
	if bytes.IndexByte(data, 0) < 0 {
		return false
	}
	count := countUnusual(data)
	others := len(data) - count.nuls
	isPadded := count.paddings > 2 && count.nuls > others/4
	hasManyControls := count.controls > others/50 // a tenth of compressed or encrypted data is control characters
	switch {
	case others == 0, isPadded, hasManyControls, isTar(data):
		return true
	case utf8.Valid(data):
		return false
	}
	// It is text in a legacy encoding, or a format that is mostly text, such as PDF.
	kind := http.DetectContentType(data)
	hasSignature := !strings.HasPrefix(kind, "text/") && kind != "application/octet-stream"
	return hasSignature || count.runs > others/8
}

// unusualBytes counts the bytes that are rare in text.
type unusualBytes struct {
	// runs counts the sequences of NULs, and paddings those that are longer than one.
	nuls, runs, paddings int
	// controls counts the other control characters, without those that programs write for a terminal.
	controls int
}

func countUnusual(data []byte) (count unusualBytes) {
	runLength := 0
	for _, b := range data {
		if b != 0 {
			runLength = 0
			if b < ' ' && strings.IndexByte("\a\b\t\n\v\f\r\x0e\x0f\x1b", b) < 0 {
				count.controls++
			}
			continue
		}
		count.nuls++
		runLength++
		switch runLength {
		case 1:
			count.runs++
		case 2:
			count.paddings++
		}
	}
	return count
}

// isTar recognises the header of a tar archive, whose content may be all text.
func isTar(data []byte) bool {
	const magicOffset = 257
	return len(data) > magicOffset && bytes.HasPrefix(data[magicOffset:], []byte("ustar"))
}

// hasSpacedNULs reports whether a text has a single byte between two NULs, which stray NULs in a log rarely leave.
func hasSpacedNULs(text string) bool {
	for i := 2; i < len(text); i++ {
		if text[i-2] == 0 && text[i-1] != 0 && text[i] == 0 {
			return true
		}
	}
	return false
}

// IsBinary reports whether the beginning of the output is binary data.
func (s *Stream) IsBinary() bool { return IsBinary(s.head) }
