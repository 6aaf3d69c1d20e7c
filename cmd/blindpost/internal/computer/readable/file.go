package readable

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"blindpost/internal/util/textfile"
)

// KindPicture is the [FileKind] of a picture in any format.
const KindPicture = "a picture"

// signatures identify binary files. The first match counts.
var signatures = []struct {
	offset      int
	magic, kind string
}{
	{0, "PK\x03\x04", "a ZIP archive"},
	{0, "PK\x05\x06", "a ZIP archive"},
	{0, "\x1f\x8b\x08", "a gzip archive"},
	{4, "1AY&SY", "a bzip2 archive"},
	{0, "\xfd7zXZ\x00", "an xz archive"},
	{0, "\x28\xb5\x2f\xfd", "a Zstandard archive"},
	{0, "\x04\x22\x4d\x18", "an LZ4 archive"},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive"},
	{0, "Rar!\x1a\x07", "a RAR archive"},
	{257, "ustar\x00", "a tar archive"},
	{257, "ustar  \x00", "a tar archive"},
	{0, "SQLite format 3\x00", "an SQLite database"},
	{0, "\x7fELF", "a program"},
	{0, "\xcf\xfa\xed\xfe", "a program"},
	{0, "MZ\x90\x00", "a program"},
	{0, "\xd0\xcf\x11\xe0\xa1\xb1", "an Office document"},
	{0, "II*\x00", KindPicture},
	{0, "MM\x00*", KindPicture},
	{4, "ftypheic\x00", KindPicture},
	{4, "ftypavif\x00", KindPicture},
}

// FileKind names the kind of a file from its first 512 bytes or more, as in "a PDF". It returns "" for text, and for a
// format that it does not know.
func FileKind(start []byte) string {
	if IsPicture(start) {
		return KindPicture
	}
	if isPDF(start) {
		return "a PDF"
	}
	for _, s := range signatures {
		if len(start) > s.offset && bytes.HasPrefix(start[s.offset:], []byte(s.magic)) {
			return s.kind
		}
	}
	if !IsBinary(start) {
		return ""
	}
	switch mediaType := http.DetectContentType(start); {
	case strings.HasPrefix(mediaType, "video/"):
		return "a video"
	case strings.HasPrefix(mediaType, "audio/"), mediaType == "application/ogg":
		return "an audio file"
	}
	return ""
}

// IsArchiveKind reports whether a [FileKind] is that of an archive or a compressed file.
func IsArchiveKind(kind string) bool { return strings.HasSuffix(kind, " archive") }

// isPDF wants a first line with nothing but the version, because a PDF may consist of ASCII just as a text does.
func isPDF(start []byte) bool {
	end := bytes.IndexAny(start, "\r\n")
	return bytes.HasPrefix(start, []byte("%PDF-")) && end > 0 && len(bytes.TrimSpace(start[:end])) == len("%PDF-1.7")
}

// FileKind is the function of that name for the whole output. It also recognises compressed or encrypted data in an
// unknown format.
func (s *Stream) FileKind() string {
	if kind := FileKind(s.head); kind != "" {
		return kind
	}
	if looksRandom(s.head) && (len(s.tail) < randomSample || looksRandom(s.tail)) {
		return "a binary file"
	}
	return ""
}

// randomSample is the least number of bytes from which looksRandom can tell.
const randomSample = 256

// looksRandom reports whether data has the share of control characters that random bytes have and text has not, and
// no run of ASCII that could be a message.
func looksRandom(data []byte) bool {
	const shortestMessage = 24
	if len(data) < randomSample || textfile.HasUTF16Mark(data) || utf8.Valid(data) {
		return false
	}
	controls, run := 0, 0
	for _, b := range data {
		run++
		if b < ' ' || b > '~' {
			run = 0
		}
		if run == shortestMessage {
			return false
		}
		if b < ' ' && strings.IndexByte("\x00\a\b\t\n\r\x1b", b) < 0 {
			controls++
		}
	}
	return controls > len(data)/25 // random bytes have one in ten
}

// FileLeftOut returns the sentence that a phone gets instead of a file, as in "(A PDF of 1.2 MB was left out.)".
func FileLeftOut(kind string, size int64) string {
	return fmt.Sprintf("(%s%s of %s was left out.)", strings.ToUpper(kind[:1]), kind[1:], FileSize(size))
}

// FileSize words a number of bytes.
func FileSize(size int64) string {
	switch {
	case size == 1:
		return "1 byte"
	case size < 1000:
		return fmt.Sprintf("%d bytes", size)
	case size < 999_500:
		return fmt.Sprintf("%.0f kB", float64(size)/1e3)
	case size < 999_950_000:
		return fmt.Sprintf("%.1f MB", float64(size)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(size)/1e9)
}
