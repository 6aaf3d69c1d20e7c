package agentknock

import (
	"context"
	"errors"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
)

// This file handles the frames of a device: its responses, its acks of requests and completions, its resumes, and its
// changes of a client's state. Each is applied first. An on* method then answers the device and tells the client.

// deviceFrame handles a device's frame. The core has locked the device.
func (fh *frameHandler) deviceFrame(ctx context.Context, c *core.Conn, s *session, f frame) error {
	keys := s.keys()
	device, err := fh.store.loadDevice(ctx, keys)
	if err != nil {
		return err
	}
	if device == nil {
		return fh.outbox.close(ctx, c.ID, gateway.CloseNormal, "the device was deleted")
	}
	if device.Suspended {
		return fh.outbox.close(ctx, c.ID, gateway.CloseService, suspendedText)
	}
	if device.Conn != c.ID {
		// The device has connected again, and the handler that replaced this connection may have died before it closed it.
		// The frame still counts, but the connection must not stay open, because it gets no messages.
		return errors.Join(fh.dispatchDevice(ctx, c, s, f), fh.outbox.close(ctx, c.ID, closeReplaced, replacedText))
	}
	// The device's first frame can overtake the drain job, and its answer must not precede push_registration.
	// If the front does not take posts for the connection yet, the greeting is left to that job, which runs again.
	if _, err := fh.outbox.greet(ctx, c, s); err != nil && !errors.Is(err, gateway.ErrNotOpen) {
		return err
	}
	return fh.dispatchDevice(ctx, c, s, f)
}

// dispatchDevice applies a device's frame and answers it.
func (fh *frameHandler) dispatchDevice(ctx context.Context, c *core.Conn, s *session, f frame) error {
	keys := s.keys()
	if f.Type == typeSetClientState {
		return fh.onSetClientState(ctx, c, keys, f)
	}
	cmd := deviceCommand(c, f)
	out, err := fh.exchanges.apply(ctx, keys, cmd)
	if err == nil {
		// On Lambda the ack of the completion may have overtaken that of the request. It counts now; see swapped_acks.go.
		out, err = fh.applyEarlyAck(ctx, c.ID, keys, cmd, out)
	}
	if err != nil {
		return fh.replyError(ctx, c, f.scope, err)
	}
	if cmd.resume {
		return fh.onDeviceResume(ctx, c, keys, f.scope, out, !s.Drain.CaughtUp)
	}
	return fh.onMessageTaken(ctx, c, s, cmd, out)
}

// onMessageTaken handles an ack or a response. Either shows that the device has handled a message, so it frees that
// message's slot in the window, and what has waited for the slot is posted after the answer.
func (fh *frameHandler) onMessageTaken(ctx context.Context, c *core.Conn, s *session, cmd command, out outcome) error {
	taken := cmd.Kind
	if cmd.is(ResponseSent) { // a device that responds has the request
		taken = request
	}
	unblocked, err := fh.outbox.recordAck(ctx, c.ID, cmd.Request, taken)
	if err != nil {
		return err
	}
	switch {
	case cmd.is(ResponseSent):
		err = fh.onResponse(ctx, c, s.keys(), cmd.scope, out)
	case cmd.is(CompletionTaken):
		err = fh.onCompletionAck(ctx, cmd.scope, out)
	case out.requestTaken:
		err = fh.requestDelivered(ctx, s.keys(), out)
	}
	if unblocked {
		return errors.Join(err, fh.outbox.flush(ctx, c, s))
	}
	return err
}

// requestDelivered sends the client its receipt, and delivers a completion that waited for the ack.
func (fh *frameHandler) requestDelivered(ctx context.Context, keys deviceKeys, out outcome) error {
	x := out.x
	err := fh.outbox.notifyClient(ctx, x, receiptFrame(x.scope(request)))
	if x.Completion == Delivered { // its ack came first, and was applied together with this one; see swapped_acks.go
		return errors.Join(err, fh.outbox.notifyClient(ctx, x, receiptFrame(x.scope(completion))))
	}
	if x.Completion == Accepted {
		// On Lambda the function that stored the completion may be slow or dead, and the receipt could overtake its ack.
		// So the ack is posted again, unless the client has learned the state by a resume.
		if fh.deps.Distributed && !x.Resumed {
			err = errors.Join(err, fh.outbox.notifyClient(ctx, x, ackFrame(x.scope(completion))))
		}
		// If the completion has a slot already, a flush or a resume has posted it with its request. On a redelivery the
		// slot may instead be from the earlier run, which died before its post, so only then is the completion posted
		// again.
		err = errors.Join(err, fh.outbox.deliver(ctx, keys, x, outgoing{scope: x.scope(completion), again: out.redelivered}))
	}
	return err
}

// onCompletionAck sends the client the receipt for its completion.
func (fh *frameHandler) onCompletionAck(ctx context.Context, s scope, out outcome) error {
	if out.x == nil || !out.tookEffect() {
		return nil
	}
	return fh.outbox.notifyClient(ctx, out.x, receiptFrame(s))
}

// onResponse answers a response and posts it to the client.
func (fh *frameHandler) onResponse(ctx context.Context, c *core.Conn, keys deviceKeys, s scope, out outcome) error {
	var err error
	if out.requestTaken {
		err = fh.requestDelivered(ctx, keys, out)
	}
	switch out.verdict {
	case Dead:
		return errors.Join(err, fh.outbox.reply(ctx, c, inactiveFrame(s.withoutKind())))
	case Late:
		return errors.Join(err, fh.outbox.reply(ctx, c, inactiveFrame(s)))
	}
	err = errors.Join(err, fh.outbox.reply(ctx, c, ackFrame(s)))
	switch out.x.Response {
	case Accepted:
		return errors.Join(err, fh.outbox.respond(ctx, keys, out.x, out.payload))
	case Delivered: // the response came again, so the device may have missed its receipt
		return errors.Join(err, fh.outbox.reply(ctx, c, receiptFrame(s)))
	}
	return err
}

// onDeviceResume answers a resume of a device with the state and what waits for it. While the
// connection is draining, the drain posts those messages: in order, and all before caught_up.
func (fh *frameHandler) onDeviceResume(ctx context.Context, c *core.Conn, keys deviceKeys, s scope, out outcome, draining bool) error {
	if out.x == nil || out.verdict == Dead {
		return fh.outbox.reply(ctx, c, inactiveFrame(s))
	}
	err := fh.outbox.reply(ctx, c, stateFrame(s, out.x.Exchange))
	if err != nil || draining {
		return err
	}
	for _, k := range []kind{request, completion} {
		if out.x.of(k) != Accepted {
			continue
		}
		err := fh.repostOnResume(ctx, c, keys, out.x, k)
		if errors.Is(err, gateway.ErrGone) { // the next connection gets it from the drain
			fh.deps.Sessions.ReportLost(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// repostOnResume posts the waiting message of kind k to the device that has asked for it. If the window is full, a
// flush posts it later.
func (fh *frameHandler) repostOnResume(ctx context.Context, c *core.Conn, keys deviceKeys, x *exchangeRecord, k kind) error {
	p := outgoing{scope: x.scope(k), address: x.Address, again: true}
	post, err := fh.outbox.reserve(ctx, c.ID, x, p)
	if err != nil || !post {
		return err
	}
	// On Lambda the client may not have its ack yet, which must precede the receipt; see ack_order.go.
	if err := fh.outbox.repeatClientAcks(ctx, keys, []outgoing{p}); err != nil {
		return err
	}
	return fh.outbox.postPayload(ctx, c.ID, keys, p)
}

// onSetClientState handles set_client_state. A repeated frame repeats all side effects, so that it
// completes a handler that crashed.
func (fh *frameHandler) onSetClientState(ctx context.Context, c *core.Conn, keys deviceKeys, f frame) error {
	ok, err := fh.registry.setClientState(ctx, keys, f.Client, f.State, c.FrameID(), c.Epoch)
	if sometimes.True(errors.Is(err, core.ErrReplaced), "agentknock: a replaced device sets a state") {
		return nil // a newer connection has set the state since; see writeState
	}
	if over, ok := errors.AsType[*quota.Error](err); ok {
		return fh.outbox.reply(ctx, c, quotaFault(over).frame(scope{}))
	}
	if err != nil {
		return err
	}
	if !ok {
		refused := &fault{code: codeInvalidClientState, message: "the client cannot change to this state"}
		return fh.outbox.reply(ctx, c, refused.frame(scope{}))
	}
	return fh.outbox.reply(ctx, c, clientStateFrame(f.Client, f.State))
}
