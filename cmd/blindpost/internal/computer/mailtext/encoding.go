package mailtext

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"io"
	"slices"
	"strings"
)

// decodeTransfer undoes a Content-Transfer-Encoding. A body that only claims to be base64 stays as it is.
func decodeTransfer(encoding string, body *bufio.Reader) io.Reader {
	switch strings.ToLower(encoding) {
	case "quoted-printable":
		return quotedPrintable{body}
	case "base64":
		if startsWithBase64(body) {
			return base64.NewDecoder(base64.StdEncoding, withoutBlanks{body})
		}
	}
	return body
}

// maxEncodedLine is the length of a line in both encodings (RFC 2045).
const maxEncodedLine = 76

func startsWithBase64(body *bufio.Reader) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
	start, _ := body.Peek(maxEncodedLine) // the body may be shorter
	line, _, _ := bytes.Cut(bytes.TrimSpace(start), []byte("\n"))
	return len(bytes.Trim(bytes.TrimSpace(line), alphabet)) == 0
}

// withoutBlanks drops spaces and tabs, which MIME allows in base64 and package base64 does not.
type withoutBlanks struct{ input io.Reader }

func (r withoutBlanks) Read(p []byte) (int, error) {
	n, err := r.input.Read(p)
	return len(slices.DeleteFunc(p[:n], func(c byte) bool { return c == ' ' || c == '\t' })), err
}

// quotedPrintable decodes valid escapes, and passes everything else through. Package mime/quotedprintable stops at a
// long line or a control character, and the output of jobs has both.
type quotedPrintable struct{ input *bufio.Reader }

func (r quotedPrintable) Read(p []byte) (n int, _ error) {
	for n < len(p) {
		c, err := r.input.ReadByte()
		if err != nil {
			return n, err
		}
		if c == '=' {
			n += copy(p[n:], r.readEscape())
		} else {
			p[n] = c
			n++
		}
	}
	return n, nil
}

// readEscape reads what follows an equals sign. It returns one byte, or none for a soft line break.
func (r quotedPrintable) readEscape() []byte {
	ahead, _ := r.input.Peek(maxEncodedLine) // the body may end sooner
	rest, endsLine := bytes.CutPrefix(bytes.TrimLeft(ahead, " \t\r"), []byte("\n"))
	if endsLine || len(rest) == 0 {
		_, _ = r.input.Discard(len(ahead) - len(rest))
		return nil
	}
	decoded, err := hex.AppendDecode(nil, ahead[:min(2, len(ahead))])
	if err != nil {
		return []byte("=")
	}
	_, _ = r.input.Discard(2)
	return decoded
}
