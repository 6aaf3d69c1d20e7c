package agentknock

import (
	"context"

	"blindpost/shared/gateway"
)

// A drain posts a request and its completion together, and API Gateway may swap the device's two
// acks. The exchange cannot accept the completion's ack first, because a request waits for its own
// ack. So the window, which that ack writes anyway, keeps it, and the handler of the request's ack
// applies it.

// keepEarlyAck records the ack of a posted completion whose request has not been acked yet.
func (w *window) keepEarlyAck(id string) {
	if slot := w.find(id, request); slot != nil && w.find(id, completion) != nil {
		slot.CompletionAcked = true
	}
}

// applyEarlyAck settles an exchange if its completion was acked before cmd, which has delivered its
// request with the outcome out. It must run before the request's slot is freed, so that a crash
// loses nothing.
func (fh *frameHandler) applyEarlyAck(ctx context.Context, c gateway.Conn, keys deviceKeys, cmd command, out outcome) (outcome, error) {
	if !fh.deps.Distributed || !out.requestTaken || out.x.Completion != Accepted {
		return out, nil
	}
	w, err := fh.outbox.loadWindow(ctx, c)
	if err != nil {
		return out, err
	}
	if slot := w.find(cmd.Request, request); slot == nil || !slot.CompletionAcked {
		return out, nil
	}
	ack := command{scope: out.x.scope(completion), event: CompletionTaken, frame: cmd.frame, fromDevice: true}
	settled, err := fh.exchanges.apply(ctx, keys, ack)
	if err == nil && settled.x != nil {
		out.x = settled.x
	}
	return out, err
}
