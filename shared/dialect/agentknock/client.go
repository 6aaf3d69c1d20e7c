package agentknock

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file handles the frames of a client: its requests and completions, its acks of responses, and its resumes. Each is
// applied to its exchange first. An on* method then answers the client and passes the news on to the device.

// clientFrame handles a client's frame. The parameter at is the time when the front received it. The
// caller holds the device's lock.
func (fh *frameHandler) clientFrame(ctx context.Context, c *core.Conn, s *session, f frame, at time.Time) error {
	keys := s.keys()
	device, client, err := fh.loadClientOrClose(ctx, c, s, f.scope)
	if err != nil {
		return err
	}
	if closed := device == nil; closed {
		// The frame is refused, but on Lambda an earlier run may have stored it and died before it told the device.
		return fh.finishForSuspended(ctx, c, keys, client, f)
	}
	if f.Type == typeMessage && messageSize(f.scope, addressFor(s, client, f.Request))+len(f.Payload) > MaxFrame {
		// The relay adds the address, which makes the frame too large for the device.
		refused := &fault{code: codeInvalidFrame, message: "the message exceeds the frame size limit once the address is added"}
		return fh.outbox.failAndClose(ctx, c, f.scope, refused, gateway.CloseTooLarge)
	}
	cmd := clientCommand(c, f)
	cmd.at = at
	cmd.pairing = s.Pairing
	cmd.device = device
	cmd.client = client
	cmd.clientRead = f.Client == s.Client // the first try need not read the client again
	out, err := fh.exchanges.apply(ctx, keys, cmd)
	switch {
	case errors.Is(err, errAttemptOver):
		return fh.rejectExpiredAttempt(ctx, c, f.scope, cmd)
	case err != nil:
		return fh.replyError(ctx, c, f.scope, err)
	case cmd.resume:
		return fh.onClientResume(ctx, c, keys, device, f.scope, out)
	case cmd.is(ResponseTaken):
		return fh.onResponseAck(ctx, keys, device, f.scope, out)
	case cmd.is(RequestSent):
		return fh.onRequest(ctx, c, keys, device, f.scope, out)
	default:
		return fh.onCompletion(ctx, c, keys, device, f.scope, out)
	}
}

// suspendedFault is the error for a client whose device the operator has suspended.
var suspendedFault = &fault{code: codeClientInactive, message: "the operator of the relay has suspended the service"}

// addressFor is the address that goes with a message to the device. The exchange of the
// initial pairing has one, whatever connection its messages come on.
func addressFor(s *session, client *clientRecord, request string) string {
	switch {
	case s.Pairing != nil:
		return s.Pairing.Address
	case client != nil && request == client.ID:
		return client.Address
	}
	return ""
}

// loadClientOrClose returns the device and the client's record, if the client may still be connected.
// Otherwise it closes the connection and returns a nil device. The record is then returned only if the
// client is suspended or revoked.
func (fh *frameHandler) loadClientOrClose(ctx context.Context, c *core.Conn, s *session, sc scope) (*core.Member, *clientRecord, error) {
	inactive := &fault{code: codeClientInactive, message: "the pairing is not active"}
	keys := s.keys()
	m, it, err := fh.deps.Members.GetWith(ctx, keys.group(), deviceMember, keys.clientKey(s.Client))
	switch {
	case err != nil:
		return nil, nil, err
	case m == nil || m.Generation != keys.generation:
		return nil, nil, fh.outbox.failAndClose(ctx, c, sc, inactive, gateway.CloseRevoked)
	case m.Suspended:
		return nil, nil, fh.outbox.failAndClose(ctx, c, sc, suspendedFault, gateway.CloseService)
	case it.Attrs == nil && s.Pairing != nil: // the first request of the pairing will create the client
		return m, nil, nil
	case it.Attrs == nil:
		return nil, nil, fh.outbox.failAndClose(ctx, c, sc, inactive, gateway.CloseRevoked)
	}
	client := clientFrom(s.Client, it.Attrs)
	if code, over := closeCodeOf(client.State); over {
		return nil, client, fh.outbox.failAndClose(ctx, c, sc, inactive, code)
	}
	return m, client, nil
}

// replyError tells a client or a device why its command was refused. It returns any error that is no refusal.
func (fh *frameHandler) replyError(ctx context.Context, c *core.Conn, s scope, err error) error {
	var f *fault
	switch {
	case errors.Is(err, errOtherAttempt):
		f = &fault{code: codeRequestIDConflict, message: errOtherAttempt.Error()}
		return fh.outbox.failAndClose(ctx, c, s, f, gateway.ClosePolicy)
	case errors.As(err, &f):
		return fh.outbox.reply(ctx, c, f.frame(s))
	case errors.Is(err, errNoDevice):
		f = &fault{code: codeClientInactive, message: "the device is gone"}
		return fh.outbox.failAndClose(ctx, c, s, f, gateway.CloseRevoked)
	}
	return err
}

// onRequest answers a request. The ack comes before the receipt and the delivery, so
// that no frame of the device can reach the client before the ack.
func (fh *frameHandler) onRequest(ctx context.Context, c *core.Conn, keys deviceKeys, device *core.Member, s scope, out outcome) error {
	if out.verdict == Dead {
		return fh.outbox.reply(ctx, c, inactiveFrame(s.withoutKind()))
	}
	err := fh.outbox.reply(ctx, c, ackFrame(s))
	if err != nil && fh.deps.Distributed {
		// If the device got the request now, its receipt would reach a client that has had no ack. The frame is
		// redelivered, and that run sends the ack and then delivers the request.
		return err
	}
	if out.x.Request == Delivered {
		err = errors.Join(err, fh.outbox.reply(ctx, c, receiptFrame(s))) // the request came again, so the receipt may be lost
	}
	switch {
	case out.x.Request == Accepted && out.tookEffect():
		return errors.Join(err, fh.outbox.deliverForClient(ctx, keys, device, out.x, request, out.payload))
	case out.verdict == Repeated:
		// A client that has missed the ack sends its request again and does not resume.
		return errors.Join(err, fh.sendWaiting(ctx, c, keys, device, out))
	}
	return err
}

// sendWaiting posts the pending messages of an exchange that its client has published again or
// resumed on c. A response goes to c. A request goes to the device once more, in case the handler
// that accepted it died before posting it.
func (fh *frameHandler) sendWaiting(ctx context.Context, c *core.Conn, keys deviceKeys, device *core.Member, out outcome) error {
	if out.x.Response == Accepted {
		return fh.outbox.respondOn(ctx, c.ID, keys, out.x, nil) // nil: the stored payload
	}
	if out.x.Request == Accepted && out.repost { // decideRepost limits how often a client can cause this
		return fh.outbox.repostRequest(ctx, keys, device, out.x)
	}
	return nil
}

// onCompletion answers a completion. Every completion gets an ack, also one that is discarded.
func (fh *frameHandler) onCompletion(ctx context.Context, c *core.Conn, keys deviceKeys, device *core.Member, s scope, out outcome) error {
	err := fh.outbox.reply(ctx, c, ackFrame(s))
	switch {
	case err != nil && fh.deps.Distributed: // as in onRequest
		return err
	case out.x == nil: // the completion has no exchange
		return err
	case out.x.Completion == Delivered:
		return errors.Join(err, fh.outbox.reply(ctx, c, receiptFrame(s)))
	case out.x.Completion == Accepted:
		return errors.Join(err, fh.forwardCompletion(ctx, keys, device, out))
	}
	return err
}

// forwardCompletion gets a stored completion on its way to the device. If the device has not acked the request yet,
// the handler of that ack posts the completion; see requestDelivered.
func (fh *frameHandler) forwardCompletion(ctx context.Context, keys deviceKeys, device *core.Member, out outcome) error {
	if out.x.Request == Delivered {
		if !out.tookEffect() && !out.repost {
			return nil // a duplicate, which must not cause another post
		}
		return fh.outbox.deliverForClient(ctx, keys, device, out.x, completion, out.payload)
	}
	var err error
	if out.tookEffect() {
		err = fh.outbox.wakeOffline(ctx, keys)
	}
	// The function that stored the request may have died before it posted it, and then the ack never comes. A client that
	// aborts does not resume, so this completion is the last occasion to post the request.
	if fh.deps.Distributed && (out.repost || out.redelivered) {
		return errors.Join(err, fh.outbox.repostRequest(ctx, keys, device, out.x))
	}
	return err
}

// onResponseAck sends the device the receipt for its response. A device that is offline, or not greeted yet, learns of the
// delivery when it resumes.
func (fh *frameHandler) onResponseAck(ctx context.Context, keys deviceKeys, device *core.Member, s scope, out outcome) error {
	if !out.tookEffect() {
		return nil
	}
	m, err := fh.outbox.reloadDevice(ctx, keys, device)
	if err != nil || m == nil || !hasConn(m) || !greeted(m) {
		return err
	}
	return fh.outbox.sendControl(ctx, m, receiptFrame(s))
}

// onClientResume answers a resume of a client with the state and what waits for it.
func (fh *frameHandler) onClientResume(ctx context.Context, c *core.Conn, keys deviceKeys, device *core.Member, s scope, out outcome) error {
	if out.x == nil || out.verdict == Dead {
		return fh.outbox.reply(ctx, c, inactiveFrame(s))
	}
	if err := fh.outbox.reply(ctx, c, stateFrame(s, out.x.Exchange)); err != nil {
		return err
	}
	return fh.sendWaiting(ctx, c, keys, device, out)
}

// rejectExpiredAttempt answers a frame whose pairing attempt is over (see errAttemptOver), and closes the connection.
func (fh *frameHandler) rejectExpiredAttempt(ctx context.Context, c *core.Conn, s scope, cmd command) error {
	f := (&fault{code: codeClientInactive, message: errAttemptOver.Error()}).frame(s)
	switch {
	case cmd.resume:
		f = inactiveFrame(s)
	case cmd.is(CompletionSent): // there is nothing to complete
		f = ackFrame(s)
	}
	return errors.Join(fh.outbox.reply(ctx, c, f), fh.outbox.close(ctx, c.ID, gateway.ClosePolicy, errAttemptOver.Error()))
}
