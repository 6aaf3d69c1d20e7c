package bridge

import "net/http"

// refusal is an error in ntfy's JSON. Where ntfy has a code for the cause it is that one, and otherwise the HTTP
// status times 100. Its text never quotes the request, so it may be logged.
type refusal struct {
	Code int    `json:"code"`
	HTTP int    `json:"http"`
	Text string `json:"error"`
}

func (r *refusal) Error() string { return r.Text }

func refuse(code int, text string) *refusal {
	return &refusal{Code: code, HTTP: code / 100, Text: text}
}

func unsupported(what string) *refusal {
	return refuse(http.StatusBadRequest*100, "the bridge does not support "+what)
}

// The codes of ntfy.
const (
	codeDelay        = 40004
	codeShortDelay   = 40005
	codeLongDelay    = 40006
	codePriority     = 40007
	codeTopic        = 40009
	codeAttachment   = 40014
	codeJSON         = 40024
	codeSequenceID   = 40049
	codeUnauthorized = 40101
	codeNotFound     = 40401
	codeTooLarge     = 41303
	codeRate         = 42901
)
