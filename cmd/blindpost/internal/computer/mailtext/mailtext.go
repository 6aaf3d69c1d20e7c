// Package mailtext turns a mail, as programs hand it to sendmail, into the title and the text of a notification.
package mailtext

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

// These bound the memory for a mail of any size.
const (
	maxHeaderBytes = 256 << 10
	maxTextBytes   = 256 << 10
	maxNameBytes   = 200
	maxNamed       = 50
	maxDepth       = 10
)

// ErrHeader says that the input is no mail. The parser's own error is not passed on, because it quotes the input.
var ErrHeader = errors.New("it has no valid header")

// damageNotice ends the text of a mail that could not be read completely.
const damageNotice = "(The mail is damaged, and the rest of it could not be read.)"

// Mail is what a phone shows of a mail.
type Mail struct {
	// Text ends with the names of the attachments.
	Subject, Text string
	// Doubt warns of damage or of an unknown encoding. It completes a sentence that begins with "the mail".
	Doubt string
	// Cut says that the middle of the text was not kept.
	Cut bool
}

// Read parses one mail, and may leave its end unread. locale is the encoding of a text that declares none.
func Read(input io.Reader, locale readable.Charset) (Mail, error) {
	body := bufio.NewReader(input)
	header, ok := readHeader(body)
	if !ok {
		return Mail{}, ErrHeader
	}
	// cron declares the encoding of the text, and writes the subject in it too.
	_, parameters := contentType(header)
	p := parser{charset: cmp.Or(readable.Charset(parameters["charset"]), locale)}
	content := p.readPart(header, body, 0)
	subject := p.decodeHeader(header.Get("Subject"))
	text := joinParagraphs(content.text, p.describeAttachments())
	if p.isDamaged {
		text = joinParagraphs(text, damageNotice)
		p.doubt = "is damaged, so only its readable text is sent"
	}
	return Mail{Subject: subject, Text: text, Doubt: p.doubt, Cut: content.cut}, nil
}

// readHeader is stricter than package net/mail, for which a text such as "error: the disk is full" is all header.
func readHeader(input *bufio.Reader) (_ textproto.MIMEHeader, ok bool) {
	var lines strings.Builder
	hasEmptyLine := false
	for !hasEmptyLine {
		line, err := input.ReadSlice('\n')
		lines.Write(line)
		if lines.Len() > maxHeaderBytes {
			return nil, false
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			break
		}
		hasEmptyLine = strings.HasSuffix(lines.String(), "\n\n") || strings.HasSuffix(lines.String(), "\n\r\n")
	}
	text := strings.TrimPrefix(lines.String(), "\ufeff")
	if strings.Count(text, "\r") != strings.Count(text, "\r\n") { // lines that end in CR would all be one field
		return nil, false
	}
	if strings.HasPrefix(text, "From ") { // the separator of a mailbox, which a delivery to a pipe has too
		_, text, _ = strings.Cut(text, "\n")
	}
	parsed, err := mail.ReadMessage(strings.NewReader(text + "\n\n"))
	if err != nil {
		return nil, false
	}
	usual := 0
	for name := range parsed.Header {
		if strings.ContainsAny(name, " \t") {
			return nil, false
		}
		if slices.Contains([]string{"Subject", "From", "To", "Content-Type"}, name) {
			usual++
		}
	}
	// Without an empty line, any other field may be meant as text.
	return textproto.MIMEHeader(parsed.Header), usual > 0 && (hasEmptyLine || usual == len(parsed.Header))
}

func contentType(header textproto.MIMEHeader) (mediaType string, parameters map[string]string) {
	mediaType, parameters, _ = mime.ParseMediaType(header.Get("Content-Type")) // a wrong one means text (RFC 2045)
	if !strings.Contains(mediaType, "/") {
		mediaType = "text/plain"
	}
	// Scripts leave out the quotes around a boundary such as ==part==, which makes all parameters invalid.
	if _, rest, found := strings.Cut(header.Get("Content-Type"), "boundary="); found && len(parameters) == 0 {
		boundary, _, _ := strings.Cut(rest, ";")
		parameters = map[string]string{"boundary": strings.Trim(boundary, `" `)}
	}
	return mediaType, parameters
}

// parser collects what the parts of a mail have besides their text.
type parser struct {
	charset readable.Charset
	doubt   string
	// attachments describes the first maxNamed, and unnamed counts the others.
	attachments []string
	unnamed     int
	isDamaged   bool
}

// content is the text of a part.
type content struct {
	text        string
	isHTML, cut bool
}

func (c content) isBlank() bool { return strings.TrimSpace(c.text) == "" }

// join appends another text as a paragraph.
func (c content) join(next content) content {
	if next.isBlank() {
		return c
	}
	if c.isBlank() {
		return next
	}
	whole := joinParagraphs(c.text, next.text)
	c.text = readable.Cut(whole, maxTextBytes, readable.CutMark)
	c.cut = c.cut || next.cut || c.text != whole
	return c
}

func (p *parser) decodeHeader(value string) string {
	text, doubt := p.charset.Decode([]byte(value))
	p.doubt = cmp.Or(p.doubt, doubt)
	return strings.Join(strings.Fields(readable.DecodeWords(text)), " ")
}

func (p *parser) readPart(header textproto.MIMEHeader, encoded *bufio.Reader, depth int) content {
	body := decodeTransfer(header.Get("Content-Transfer-Encoding"), encoded)
	mediaType, parameters := contentType(header)
	if strings.HasPrefix(mediaType, "multipart/") {
		return p.readParts(bufio.NewReader(body), parameters["boundary"], mediaType == "multipart/alternative", depth)
	}
	disposition, file, _ := mime.ParseMediaType(header.Get("Content-Disposition")) // most parts have none
	// A mail of one part is shown whatever its type is, unless its content is binary.
	isText := strings.HasPrefix(mediaType, "text/") || depth == 0
	isAttached := disposition == "attachment" && depth > 0
	name := cmp.Or(file["filename"], parameters["name"])
	if isAttached || !isText {
		size := p.copyBody(io.Discard, body)
		p.attach(cmp.Or(name, mediaType), size)
		return content{}
	}
	stream := readable.Stream{Charset: cmp.Or(readable.Charset(parameters["charset"]), p.charset)}
	size := p.copyBody(&stream, body)
	if kind := stream.FileKind(); kind != "" {
		p.attach(cmp.Or(name, kind), size)
		return content{}
	}
	text, doubt, cut := stream.Text()
	p.doubt = cmp.Or(p.doubt, doubt)
	c := content{text: text, cut: cut, isHTML: mediaType == "text/html"}
	if c.isHTML {
		c.text = textOfHTML(text)
	}
	return c
}

// copyBody copies as much of a body as can be decoded, and returns its size.
func (p *parser) copyBody(to io.Writer, body io.Reader) int64 {
	size, err := io.Copy(to, body)
	if err != nil {
		p.isDamaged = true
	}
	return size
}

// readParts joins the texts of the parts, and any text before and after them. Of alternatives it takes one, and prefers
// plain text.
func (p *parser) readParts(body *bufio.Reader, boundary string, areAlternatives bool, depth int) (all content) {
	if depth == maxDepth {
		p.isDamaged = true
		return all
	}
	current := &section{input: body, boundary: boundary}
	part := bufio.NewReaderSize(current, maxPartHeaderBytes)
	preamble := p.readPart(nil, part, depth+1)
	if current.end == atBoundary && isMIMENotice(preamble.text) {
		preamble = content{}
	}
	for current.end == atBoundary {
		current = &section{input: body, boundary: boundary}
		part.Reset(current)
		next := p.readPart(readPartHeader(part), part, depth+1)
		p.copyBody(io.Discard, part) // a damaged part was not read to its end
		switch {
		case !areAlternatives:
			all = all.join(next)
		case next.isBlank():
		case all.isBlank() || all.isHTML:
			all = next
		}
	}
	if current.end != atClosingBoundary {
		p.isDamaged = true
	}
	epilogue := p.readPart(nil, body, depth+1)
	return preamble.join(all).join(epilogue)
}

func (p *parser) attach(name string, size int64) {
	if len(p.attachments) == maxNamed {
		p.unnamed++
		return
	}
	name = readable.Cut(p.decodeHeader(name), maxNameBytes, "…")
	p.attachments = append(p.attachments, fmt.Sprintf("%s (%s)", name, readable.FileSize(size)))
}

func (p *parser) describeAttachments() string {
	if len(p.attachments) == 0 {
		return ""
	}
	text := "Attachments left out: " + strings.Join(p.attachments, ", ")
	if p.unnamed > 0 {
		text += fmt.Sprintf(", and %d more", p.unnamed)
	}
	return text
}

func joinParagraphs(first, second string) string {
	return strings.Trim(strings.TrimRight(first, " \t\n")+"\n\n"+second, "\n")
}
