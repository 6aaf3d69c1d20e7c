package mailtext

import (
	"bufio"
	"bytes"
	"errors"
	"net/textproto"
	"strings"
)

// maxPartHeaderBytes bounds the header of one part.
const maxPartHeaderBytes = 32 << 10

// sectionEnd says what has ended a section.
type sectionEnd int

const (
	notEnded sectionEnd = iota
	atBoundary
	atClosingBoundary
	atEndOfInput
)

// section reads a multipart body up to its next boundary. Package mime/multipart gives up at the first flaw, and
// discards the text before the first boundary and after the last.
type section struct {
	input    *bufio.Reader
	boundary string
	end      sectionEnd

	pending bytes.Buffer
	// lineEnd is held back, because the one before a boundary belongs to that boundary.
	lineEnd string
	// isMidLine says that the last read has returned only a part of a long line.
	isMidLine bool
}

func (s *section) Read(p []byte) (int, error) {
	for s.pending.Len() == 0 && s.end == notEnded {
		s.readLine()
	}
	return s.pending.Read(p)
}

func (s *section) readLine() {
	line, err := s.input.ReadSlice('\n')
	if !s.isMidLine && s.boundary != "" && bytes.HasPrefix(line, []byte("--")) {
		switch string(bytes.TrimSpace(line[2:])) {
		case s.boundary:
			s.end = atBoundary
			return
		case s.boundary + "--":
			s.end = atClosingBoundary
			return
		}
	}
	text := bytes.TrimRight(line, "\r\n")
	s.pending.WriteString(s.lineEnd)
	s.pending.Write(text)
	s.lineEnd = string(line[len(text):])
	s.isMidLine = errors.Is(err, bufio.ErrBufferFull)
	if err != nil && !s.isMidLine {
		s.end = atEndOfInput
	}
}

// readPartHeader consumes the header of a part. Scripts forget the empty line after it, so lines count as a header
// only if they have a MIME field, and without the empty line only up to the last such field.
func readPartHeader(part *bufio.Reader) textproto.MIMEHeader {
	start, _ := part.Peek(maxPartHeaderBytes) // most parts are shorter
	var length, offset int
	inMIMEField := false
	for line := range strings.Lines(string(start)) {
		isFirst := offset == 0
		offset += len(line)
		if strings.TrimSpace(line) == "" {
			if isFirst || length > 0 {
				length = offset
			}
			break
		}
		isContinuation := !isFirst && strings.ContainsAny(line[:1], " \t")
		if !isContinuation {
			name, _, isField := strings.Cut(strings.ToLower(line), ":")
			if !isField || strings.ContainsAny(name, " \t") {
				break
			}
			inMIMEField = strings.HasPrefix(name, "content-") || name == "mime-version"
		}
		if inMIMEField {
			length = offset
		}
	}
	fields := textproto.NewReader(bufio.NewReader(bytes.NewReader(start[:length])))
	header, _ := fields.ReadMIMEHeader() // it also returns the fields before an error
	_, _ = part.Discard(length)          // these bytes are buffered
	return header
}

// isMIMENotice recognises a preamble such as "This is a multi-part message in MIME format."
func isMIMENotice(text string) bool {
	const longest = 300
	return len(text) <= longest && strings.Contains(text, "MIME")
}
