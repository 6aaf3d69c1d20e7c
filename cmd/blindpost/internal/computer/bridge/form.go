package bridge

import (
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/util/rawjson"
)

// maxFormFields bounds the memory for a form of tiny fields.
const maxFormFields = 1000

type formField struct{ name, value string }

// readForm reads a URL-encoded or a multipart form, in its order. A percent sign that is no escape stays as it is,
// because scripts write curl -d "message=95% full".
func readForm(header http.Header, body string) (fields []formField, ok bool) {
	_, parameters, _ := mime.ParseMediaType(header.Get("Content-Type")) // without a type it is URL-encoded
	if boundary := parameters["boundary"]; boundary != "" {
		return readParts(multipart.NewReader(strings.NewReader(body), boundary))
	}
	unescape := func(text string) string {
		if plain, err := url.QueryUnescape(text); err == nil {
			return plain
		}
		return text
	}
	for pair := range strings.FieldsFuncSeq(body, func(r rune) bool { return r == '&' }) {
		if len(fields) == maxFormFields {
			return nil, false
		}
		name, value, _ := strings.Cut(pair, "=")
		fields = append(fields, formField{unescape(name), unescape(value)})
	}
	return fields, true
}

func readParts(parts *multipart.Reader) (fields []formField, ok bool) {
	for range maxFormFields + 1 {
		part, err := parts.NextPart()
		if err != nil {
			return fields, err == io.EOF //nolint:errorlint // a wrapped EOF means that the last boundary is missing
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return nil, false
		}
		if part.FileName() != "" && part.FormName() != "message" {
			value = []byte("(The file " + part.FileName() + " was left out.)")
		}
		fields = append(fields, formField{part.FormName(), string(value)})
	}
	return nil, false
}

// objectOf converts a form, so that one function shows both forms and JSON.
func (m *message) objectOf(fields []formField) *object {
	var doc strings.Builder
	writeString := func(text string) {
		quoted, _ := rawjson.Marshal(clipText(m.decode([]byte(text)), readable.CutMark)) // a string always has JSON
		doc.Write(quoted)
	}
	doc.WriteString("{")
	for i, f := range fields {
		if i > 0 {
			doc.WriteString(",")
		}
		writeString(f.name)
		doc.WriteString(":")
		writeString(f.value)
	}
	doc.WriteString("}")
	return newObject(doc.String())
}
