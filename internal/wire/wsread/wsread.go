// Package wsread reads a WebSocket to its end, so that a client learns why the relay has closed it.
package wsread

import (
	"context"
	"errors"
	"net"

	"github.com/coder/websocket"
)

// maxPings is far more than a relay sends by default before it gives up on a silent peer.
const maxPings = 100

// Next is ws.Read, but goes on after a pong that could not be written. A process that was stopped finds the relay's
// pings ahead of its close frame, on a connection that takes no more writes. A ping within a fragmented message still
// ends the reading.
func Next(ctx context.Context, ws *websocket.Conn) (kind websocket.MessageType, data []byte, err error) {
	for range maxPings {
		kind, data, err = ws.Read(ctx)
		if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != "write" {
			break
		}
	}
	return kind, data, err
}
