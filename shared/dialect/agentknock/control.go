package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file sends a device its control frames, which are all frames other than messages. They take slots in the
// flow-control window (window.go), and wait in a queue inside it when there are none.

// sendControl posts a control frame to the device m, or queues it until the window has room. A connection that is gone is
// not an error. API Gateway may be wrong about that, and the device would then wait for a frame that is never posted
// again. So ReportLost has the connection closed. EndLost would tell the device that it was replaced.
//
// The device must have sent a frame on the connection or been greeted, because a front also calls a connection gone
// while its Connect runs.
func (ob *outbox) sendControl(ctx context.Context, m *core.Member, f core.Frame) error {
	if err := ob.postOrQueueControl(ctx, m.Conn, f); !errors.Is(err, gateway.ErrGone) {
		return err
	}
	if ob.deps.Distributed { // in one process the front is right, and the Disconnect follows
		ob.deps.Sessions.ReportLost(ctx, m)
	}
	return nil
}

// postOrQueueControl is like sendControl, but leaves gateway.ErrGone to its caller.
func (ob *outbox) postOrQueueControl(ctx context.Context, c gateway.Conn, f core.Frame) error {
	var ready []string
	full := false
	err := ob.updateWindow(ctx, c, func(w *window) bool {
		frame := string(f.Data)
		// A second queued answer shows that the device sends without waiting for answers. Only the slots of a device
		// that waits can be freed by a probe, which each new answer starts again; see probe.go.
		w.Pipelines = w.Pipelines || (isAnswer(frame) && slices.ContainsFunc(w.Queued, isAnswer))
		w.Queued = append(w.Queued, frame)
		ready = w.dequeueControl()
		full = len(w.Queued) > maxQueued
		if isAnswer(frame) {
			w.restartProbe()
		}
		return writeIfChanged
	})
	switch {
	case err != nil:
		return err
	case full: // the device keeps sending, but does not read
		return ob.close(ctx, c, gateway.CloseTryLater, "too many answers are queued")
	}
	return ob.postControl(ctx, c, ready)
}

// postControl posts control frames that have their slots. If a post fails, that frame and those after it return to the
// head of the queue, so that they keep their order.
func (ob *outbox) postControl(ctx context.Context, c gateway.Conn, frames []string) error {
	for i, text := range frames {
		_, err := ob.deps.Front.Post(ctx, c, gateway.Message{Data: []byte(text), Text: true})
		switch {
		case errors.Is(err, gateway.ErrGone):
			return err
		case err != nil:
			again := ob.updateWindow(ctx, c, func(w *window) bool {
				w.Queued = append(slices.Clone(frames[i:]), w.Queued...)
				return writeIfChanged
			})
			return errors.Join(fmt.Errorf("post to connection %s: %w", c, err), again)
		}
	}
	return ob.recordPostedAcks(ctx, c, frames) // so that no receipt overtakes its ack on Lambda; see ack_order.go
}
