// Package textframes splits text messages into WebSocket frames that API Gateway accepts. It closes
// the connection with 1009 if a single frame exceeds 32 KB, although a whole message may be larger.
package textframes

import (
	"context"
	"fmt"
	"slices"

	"github.com/coder/websocket"
)

// Max is the most that goes into one frame, in bytes. Whether the 32 KB of API Gateway
// include the header of the frame is not known.
const Max = 30 << 10

// Write sends a text message, in several frames if it is longer than Max. If ctx ends
// during the write, the connection ends.
func Write(ctx context.Context, ws *websocket.Conn, text []byte) error {
	if len(text) <= Max {
		return ws.Write(ctx, websocket.MessageText, text)
	}
	out, err := ws.Writer(ctx, websocket.MessageText)
	if err != nil {
		return fmt.Errorf("failed to begin a message: %w", err)
	}
	for part := range slices.Chunk(text, Max) {
		if _, err := out.Write(part); err != nil {
			return fmt.Errorf("failed to write a part: %w", err)
		}
	}
	if err := out.Close(); err != nil {
		return fmt.Errorf("failed to end a message: %w", err)
	}
	return nil
}
