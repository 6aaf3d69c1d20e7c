package invoke

import (
	"bytes"
	"encoding/base64"
	"net/http"

	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway"
)

// challengeOf returns the challenge that an answer to $connect announces, or nil. That is the message which opens a
// connection. The functions post it again if the answer to their post is lost. A client would take that copy for the
// verdict on its Auth, and give up with its pairing token spent.
func challengeOf(header http.Header) []byte {
	data, err := base64.StdEncoding.DecodeString(header.Get(frameretry.ChallengeHeader))
	if err != nil {
		return nil
	}
	return data
}

func (p *peer) isChallenge(m gateway.Message) bool {
	return len(p.challenge) > 0 && bytes.Equal(m.Data, p.challenge)
}
