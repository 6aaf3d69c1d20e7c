package bridge

import (
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

// readBody takes the body as the message. An uploaded text file counts too if there is no other message, because
// Apprise sends long messages that way. Other files, except pictures with --pictures, are left out, and the title and
// message are still sent.
func (m *message) readBody(p parameters, body *body) *refusal {
	start, err := body.readStart()
	if err != nil {
		return errIncomplete
	}
	takesUploads := body.uploads != nil && !p.isCheckIn()
	if kind := readable.FileKind(start); takesUploads && kind != "" {
		return m.readUpload(p, body, start, kind)
	}
	if len(start) == 0 {
		return nil
	}
	isFile := p["filename"] != "" && p["attach"] == ""
	isBinary := readable.IsBinary(start) && !m.charset.IsUTF16()
	switch {
	case isBinary && p["message"] == "" && p["title"] == "":
		body.discard()
		return refuse(codeAttachment, "the bridge does not support files, and this request has no text")
	case isBinary, isFile && p["message"] != "":
		body.discard() // if the sender breaks off, its words still count
		m.leaveOutFile(start)
		return nil
	}
	stream, err := body.readText(start)
	if err != nil {
		return errIncomplete
	}
	stream.Charset = m.charset
	text, reason, _ := stream.Text()
	m.noteEncoding(reason)
	text = strings.TrimSpace(text)
	if text != "" {
		p["message"] = text
		m.isFromBody = !isFile
	}
	return nil
}

func (m *message) leaveOutFile(start []byte) {
	m.leftOut = append(m.leftOut, "its file")
	m.missing = "(A file was left out.)"
	if readable.IsPicture(start) {
		m.missing = inbox.PictureLeftOutText
	}
}
