package inboxtest

import (
	"fmt"

	"blindpost/internal/app/card"
	"blindpost/internal/app/passkey"
)

// Challenge returns what a passkey signs for an answer to an approval or an enrolment.
func (r Request) Challenge(response card.Response) (challenge []byte) {
	for _, text := range []string{"blindpost-answer-1", r.ID, r.Hash, fmt.Sprint(response.Yes), response.Text, response.Option} {
		challenge = fmt.Appendf(challenge, "%d:%s", len(text), text)
	}
	return challenge
}

// Signed returns a yes with an assertion.
func (r Request) Signed(a *passkey.Assertion) Payload { return r.yesWith("assertion", a) }

// Enrolled returns the yes to an enrolment.
func (r Request) Enrolled(c *passkey.Credential) Payload { return r.yesWith("credential", c) }

func (r Request) yesWith(member string, proof any) Payload {
	return Payload{Kind: "inbox_answer", Body: map[string]any{"request_id": r.ID, "hash": r.Hash, "yes": true, member: proof}}
}
