package inbox

import (
	"errors"
	"strconv"

	"blindpost/internal/app/card"
	"blindpost/internal/app/passkey"
)

// A request whose card has Verify needs a yes that is signed with the phone's WebAuthn passkey. The phone creates that
// passkey in answer to an enrolment request, and the computer then pins (stores and trusts) its public key.

// SetPasskey pins a phone's passkey, or removes it if pinned is nil. Approvals of open requests that the phone has
// signed with its previous passkey stop counting.
func (m *Machine) SetPasskey(key Key, pinned *passkey.Key) {
	p := m.phone(key)
	if p == nil || samePasskey(p.passkey, pinned) {
		return
	}
	p.passkey = pinned
	// Resend the list of open requests, which carries the passkey's id. After an outage the phone asks for it anyway.
	p.listChanged = p.listChanged || m.connected
	for t := range m.targetsOf(p) {
		if t.request.isApproved() && t.call.request.card.Verify {
			t.request.dropApproval()
			t.reviseAcks(Refused)
		}
	}
}

func samePasskey(a, b *passkey.Key) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Equal(*b)
}

// challenge is what a passkey signs for an answer. It is not hashed, because Safari wants the prompt to follow the tap
// without a wait, and a browser hashes only asynchronously.
func (r *request) challenge(a card.Response) []byte {
	texts := []string{"blindpost-answer-1", r.id, r.hash, strconv.FormatBool(a.Yes), a.Text, a.Option}
	for _, list := range a.Answers {
		texts = append(texts, string(passkey.Join(list...)))
	}
	return passkey.Join(texts...)
}

// checkPasskey returns why an answer lacks the proof that its card demands. For a yes to an enrolment it returns the
// new passkey. A no needs no proof.
func (r *request) checkPasskey(p *phone, a answer) (*passkey.Key, error) {
	switch {
	case !a.Yes:
		return nil, nil
	case r.card.Type == card.Passkey:
		key, err := a.Credential.Check(r.challenge(a.Response))
		return &key, err
	case !r.card.Verify:
		return nil, nil
	case p.passkey == nil:
		return nil, errors.New("this phone has no passkey")
	}
	return nil, p.passkey.Verify(a.Assertion, r.challenge(a.Response))
}
