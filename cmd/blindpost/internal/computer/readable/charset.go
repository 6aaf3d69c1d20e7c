package readable

import (
	"bytes"
	"cmp"
	"io"
	"mime"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	utf "golang.org/x/text/encoding/unicode"

	"blindpost/internal/util/textfile"
)

// Charset is the name of the encoding that a sender has declared, or empty. It is for notifications only. In GBK and
// Shift JIS the second byte of a character can be a "|" that a shell obeys, so a request goes through [Decode].
type Charset string

// LocaleCharset returns the encoding of a locale such as ru_RU.KOI8-R. variable looks up the environment.
func LocaleCharset(variable func(string) string) Charset {
	locale := cmp.Or(variable("LC_ALL"), variable("LC_CTYPE"), variable("LANG"))
	locale, modifier, _ := strings.Cut(locale, "@")
	_, name, _ := strings.Cut(locale, ".")
	if name == "" && modifier == "euro" {
		return "iso-8859-15"
	}
	return Charset(name)
}

// Decode is the function [Decode] for a notification. It reads a text that has no byte order mark and is not UTF-8 in
// the declared encoding.
func (c Charset) Decode(data []byte) (text, doubt string) {
	if converted, isIntact := textfile.ToUTF8(data); !isIntact {
		return string(converted), damagedUTF16 // one character that a cut has split must not cost all the others
	}
	declared := c.encodingOf(data)
	if declared == nil {
		text, doubt = Decode(data)
		if doubt == notUTF8 {
			doubt += ", or name its encoding in the locale or in the charset= of its Content-Type"
		}
		return text, doubt
	}
	converted, err := declared.NewDecoder().Bytes(data)
	if err != nil {
		return Decode(data)
	}
	if bytes.ContainsRune(converted, utf8.RuneError) {
		doubt = "is not valid in its declared encoding, so some characters may be wrong; declare the right one, or convert it to UTF-8 with iconv"
	}
	return string(converted), doubt
}

// IsUTF16 reports whether NUL bytes are a normal part of a text in this encoding.
func (c Charset) IsUTF16() bool { return strings.HasPrefix(normalName(string(c)), "utf16") }

// DecodeWords decodes the parts of a header that name their own encoding, as in =?koi8-r?B?…?= (RFC 2047).
func DecodeWords(header string) string {
	decoder := mime.WordDecoder{CharsetReader: func(name string, word io.Reader) (io.Reader, error) {
		data, err := io.ReadAll(word)
		text, _ := Charset(name).Decode(data)
		return strings.NewReader(text), err
	}}
	decoded, err := decoder.DecodeHeader(header)
	if err != nil {
		return header
	}
	return decoded
}

// encodingOf returns nil if the name is unknown, or if the data is UTF-8 or has a byte order mark. Many programs write
// these whatever they declare.
func (c Charset) encodingOf(data []byte) encoding.Encoding {
	name := normalName(string(c))
	hasMark := textfile.HasUTF16Mark(data) || bytes.HasPrefix(data, []byte("\ufeff"))
	if name == "" || name == "utf8" || hasMark {
		return nil
	}
	declared := encodings()[name]
	// UTF-16 of most alphabets is also valid UTF-8, but with a low control character for every second byte.
	if c.IsUTF16() && slices.ContainsFunc(data, func(b byte) bool { return b < '\a' }) {
		return declared
	}
	if declared == japanese.ISO2022JP && bytes.Contains(data, []byte("\x1b$")) { // its bytes are all ASCII
		return declared
	}
	if utf8.Valid(data) {
		return nil
	}
	return declared
}

// wholeLines drops the lines that a cut has split, if they are in the declared encoding. Unlike in UTF-8, a byte of
// GBK or Shift JIS does not show whether it begins a character.
func (c Charset) wholeLines(head, tail []byte) (_, _ []byte) {
	if end := bytes.LastIndexByte(head, '\n'); end > len(head)/2 && c.encodingOf(head) != nil {
		head = head[:end]
	}
	if start := bytes.IndexByte(tail, '\n'); start < len(tail)/2 && c.encodingOf(tail) != nil {
		tail = tail[start+1:]
	}
	return head, tail
}

// normalName makes one spelling of those that MIME, locales and package charmap have for an encoding.
func normalName(name string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	name = strings.Join(strings.FieldsFunc(strings.ToLower(name), isSeparator), "")
	name = strings.TrimPrefix(name, "x")
	for _, vendor := range []string{"windows", "ibm", "ms", "codepage", "cp"} {
		name = strings.TrimPrefix(name, vendor)
	}
	return name
}

// encodings has each encoding by its [normalName]. The packages htmlindex and ianaindex would build their tables at the
// start of every command, and lack the names that locales use.
var encodings = sync.OnceValue(func() map[string]encoding.Encoding {
	all := map[string]encoding.Encoding{}
	for _, e := range charmap.All {
		if named, ok := e.(interface{ String() string }); ok {
			all[normalName(named.String())] = e
		}
	}
	for names, e := range map[string]encoding.Encoding{
		"iso88591 latin1":              charmap.Windows1252,
		"latin2":                       charmap.ISO8859_2,
		"latin9":                       charmap.ISO8859_15,
		"iso885911 tis620":             charmap.Windows874,
		"macroman":                     charmap.Macintosh,
		"shiftjis sjis 932 31j":        japanese.ShiftJIS,
		"eucjp ujis":                   japanese.EUCJP,
		"iso2022jp":                    japanese.ISO2022JP,
		"euckr 949 ksc56011987":        korean.EUCKR,
		"gbk gb2312 gb18030 euccn 936": simplifiedchinese.GB18030,
		"big5 big5hkscs 950":           traditionalchinese.Big5,
		"utf16 utf16le":                utf.UTF16(utf.LittleEndian, utf.UseBOM),
		"utf16be":                      utf.UTF16(utf.BigEndian, utf.UseBOM),
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = e
		}
	}
	return all
})
