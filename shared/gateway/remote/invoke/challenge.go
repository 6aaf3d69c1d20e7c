package invoke

import (
	"bytes"
	"context"
	"encoding/base64"
	"net/http"
	"sync"

	"blindpost/internal/frameretry"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/server"
)

// challenge is the message that opens a connection. The functions post it again if the answer to their post is lost. A
// client would take that copy for the verdict on its Auth, and give up with its pairing token spent.
type challenge struct {
	data []byte

	mu     sync.Mutex
	posted bool
}

// challengeOf returns the challenge that an answer to $connect announces, or nil.
func challengeOf(header http.Header) *challenge {
	data, err := base64.StdEncoding.DecodeString(header.Get(frameretry.ChallengeHeader))
	if err != nil || len(data) == 0 {
		return nil
	}
	return &challenge{data: data}
}

// challengeFilter is the server as the functions' callbacks see it. It drops copies of a challenge.
type challengeFilter struct {
	*server.Server
	handler *handler
}

// Post implements gateway.Front.
func (f challengeFilter) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	// The server refuses posts until the connect function has answered, and only that answer names the challenge.
	p, ok := f.handler.peers.Load(c)
	if !ok {
		return 0, gateway.ErrGone
	}
	ch := p.(*peer).challenge
	if ch == nil || !bytes.Equal(m.Data, ch.data) {
		return f.Server.Post(ctx, c, m)
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.posted {
		return gateway.Sent, nil
	}
	outcome, err := f.Server.Post(ctx, c, m)
	ch.posted = err == nil
	return outcome, err
}
