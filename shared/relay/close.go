package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Close closes a connection, if it is still open. If the close cannot be recorded, the connection
// stays open and the caller has to try again.
func (r *Relay) Close(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	if err := r.closeConn(ctx, id, code, reason, false); err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close: %w", err)
	}
	return nil
}

// ForceClose closes a connection even if the table fails, and returns the error of the front,
// [gateway.ErrGone] included. It is for a connection whose end cannot confirm a message (it is
// replaced or removed, or its dialect is no [Confirmer]), and for a close that nobody would try again.
func (r *Relay) ForceClose(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return r.closeConn(ctx, id, code, reason, true)
}

// closeConn is the only caller of the front's Close. API Gateway has no close codes and reports
// 1000 for what we have closed, as for a peer that hangs up, which confirms what was posted to it
// (see hungUp). So the record says first that the close is ours.
func (r *Relay) closeConn(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string, force bool) error {
	unrecorded := r.recordClose(ctx, id)
	if unrecorded != nil && !force {
		return unrecorded
	}
	err := r.front.Close(ctx, id, code, reason)
	if unrecorded != nil && err == nil {
		// The report of the end waits in a queue, so a second try may still come before it.
		if err := r.recordClose(ctx, id); err != nil {
			r.log.WarnContext(ctx, "failed to record a close", "conn", id, "error", err)
		}
	}
	return err
}

func (r *Relay) recordClose(ctx context.Context, id gateway.Conn) error {
	if !r.distributed {
		return nil // our own front reports the code that we have sent
	}
	if deadline, ok := ctx.Deadline(); ok { // a table that hangs must leave time for the close
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	return r.changeConn(ctx, id, table.Op{Set: table.Attrs{recClosed: table.Number(1)}})
}
