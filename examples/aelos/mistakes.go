package main

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/coder/websocket"

	"blindpost/shared/client/aelos"
)

// explain adds the likely cause to the error that has ended a connection, if that is a mistake on the command line.
// spokeAelos says that the relay has sent a valid frame, and last is its last message.
func (r relay) explain(err error, spokeAelos bool, last aelos.Message) error {
	// API Gateway closes a boat at its first binary message, and a viewer gets its first snapshot as text.
	carriesOnlyText := websocket.CloseStatus(err) == websocket.StatusUnsupportedData || isBase64(last)
	switch {
	case !spokeAelos && !strings.Contains(r.url, "/v1/aelos"):
		return fmt.Errorf("%w; this may be Skald's address, whereas Aelos's ends in /v1/aelos, or on API Gateway in ?p=/v1/aelos", err)
	case spokeAelos && carriesOnlyText && !r.options.Base64:
		return fmt.Errorf("%w; this relay carries no binary messages, so add the flag -base64", err)
	}
	return err
}

func isBase64(m aelos.Message) bool {
	_, err := base64.StdEncoding.DecodeString(string(m.Data))
	return m.Text && err == nil
}
