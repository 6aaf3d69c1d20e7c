package agentknock

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
)

// This file posts a single frame or message to a peer, and handles a post that fails. flush.go posts what has had to wait.

// outbox posts frames to peers. It owns the flow-control window of each device connection, and
// asks for a push when a device is offline.
type outbox struct {
	deps     *deps
	limits   *atomic.Pointer[Limits]
	store    *store
	windows  windowStore
	schedule scheduler
}

// post sends a frame. A connection that is gone is not an error. API Gateway may be wrong about that, or never report
// the Disconnect, so EndLost closes the connection and ends it.
func (ob *outbox) post(ctx context.Context, c gateway.Conn, f core.Frame) error {
	_, err := ob.deps.Front.Post(ctx, c, gateway.Message{Data: f.Data, Text: f.Text})
	if errors.Is(err, gateway.ErrGone) {
		ob.deps.Runtime.EndLost(ctx, name, c)
		return nil
	}
	if err != nil {
		return fmt.Errorf("post to connection %s: %w", c, err)
	}
	return nil
}

// reply answers a peer. Only a device's connection is joined, and its answers go through its window.
func (ob *outbox) reply(ctx context.Context, c *core.Conn, f core.Frame) error {
	if c.Joined() {
		return ob.sendControl(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID}, f)
	}
	return ob.post(ctx, c.ID, f)
}

// close closes a connection. One that is gone already is not an error.
func (ob *outbox) close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	err := ob.deps.Conns.ForceClose(ctx, c, code, reason)
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("close connection %s: %w", c, err)
	}
	return nil
}

// failAndClose sends a peer an error and closes its connection. The error bypasses a device's window, where it could
// still be waiting for a slot at the close.
func (ob *outbox) failAndClose(ctx context.Context, c *core.Conn, s scope, f *fault, code gateway.CloseCode) error {
	return errors.Join(ob.post(ctx, c.ID, f.frame(s)), ob.close(ctx, c.ID, code, f.code))
}

// rejectFrame refuses a malformed frame and closes the connection.
func (ob *outbox) rejectFrame(ctx context.Context, c *core.Conn, s scope, message string) error {
	return ob.failAndClose(ctx, c, s, &fault{code: codeInvalidFrame, message: message}, gateway.ClosePolicy)
}

// outgoing is a message to be posted.
type outgoing struct {
	scope
	address string // of an initial pairing
	payload []byte // nil: the stored one
	// again says to post it even if it already has a slot in the device's window, because the post for that slot may have
	// failed or never happened. requestDelivered leaves it false on a first run: a flush may have posted the completion
	// together with its request.
	again bool
	// retry says that a post of it has failed. If this one fails too, the device is closed.
	retry bool
	// besideDrain says that another Lambda invocation may be draining the device. Suppose that we reserve the message's
	// slot and are slow to post. If the drain took that slot as proof of a post, its caught_up would overtake the
	// message. So the slot is flagged as perhaps not posted (outstanding.Unsure), and a drain that finds it posts the
	// message too.
	besideDrain bool
}

// pingMark is the gateway.Message.Mark of messages to a device. A mark makes our own front follow
// the message with a ping, so that the core can detect a dead connection. The pong does not confirm
// the message; only the device's ack does.
const pingMark = 1

// noMark is the gateway.Message.Mark of a frame that needs no ping.
const noMark = 0

// postPayload posts a message. It returns nil without a post if the payload is no longer stored, or is too large for the
// front. The error is gateway.ErrGone if the connection is gone.
func (ob *outbox) postPayload(ctx context.Context, c gateway.Conn, keys deviceKeys, p outgoing) error {
	if err := ob.tryPostPayload(ctx, c, keys, p); !errors.Is(err, gateway.ErrTooLarge) {
		return err
	}
	return nil
}

// tryPostPayload is like postPayload, but also returns gateway.ErrTooLarge.
func (ob *outbox) tryPostPayload(ctx context.Context, c gateway.Conn, keys deviceKeys, p outgoing) error {
	if p.payload == nil {
		payload, ok, err := ob.store.loadPayload(ctx, keys, p.Request, p.Kind)
		if err != nil || !ok {
			return err
		}
		p.payload = payload
	}
	var mark uint64
	if p.Kind == response {
		p.address = "" // only a device is told the address
	} else {
		mark = pingMark
	}
	_, err := ob.deps.Trail.Post(ctx, c, messageFrame(p.scope, p.address, p.payload).Message(mark), keys.trace(p.scope, trail.Posted, "", len(p.payload)))
	if errors.Is(err, gateway.ErrTooLarge) {
		// This front will never carry the message, so a retry is of no use. It stays stored, because another front may.
		// So it does not count as dropped.
		ob.deps.LogRefusal("post of an Agentknock message", "too_large_for_front", "device", short(keys.device))
	}
	return err
}

// deliver posts a message to the device if it is connected, else asks for a push. The
// message is stored, so a failure here cannot lose it.
func (ob *outbox) deliver(ctx context.Context, keys deviceKeys, x *exchangeRecord, p outgoing) error {
	m, err := ob.store.loadDevice(ctx, keys)
	if err != nil || m == nil {
		return err
	}
	return ob.deliverTo(ctx, keys, m, x, p)
}

// deliverForClient is deliver for the handler of a client's frame. before is the device as that handler has read it. A nil
// payload is read from the table.
func (ob *outbox) deliverForClient(ctx context.Context, keys deviceKeys, before *core.Member, x *exchangeRecord, k kind, payload []byte) error {
	m, err := ob.reloadDevice(ctx, keys, before)
	if err != nil || m == nil {
		return err
	}
	p := outgoing{scope: x.scope(k), payload: payload, again: true}
	// On Lambda no lock keeps a drain from running at the same time; see outgoing.besideDrain.
	p.besideDrain = ob.deps.Distributed && !takesMessages(m)
	return ob.deliverTo(ctx, keys, m, x, p)
}

// deliverTo posts a stored message to the device m, or asks for a push if m is offline. It leaves the message to a flush
// if the device has not been greeted or its window is full.
//
// A request also waits until the drain has ended (takesMessages), or it would overtake older ones. A completion must not
// wait for that: finishDrain notices only new exchanges, so the drain could end without it. It cannot overtake its own
// request, because callers pass it only once that is delivered.
func (ob *outbox) deliverTo(ctx context.Context, keys deviceKeys, m *core.Member, x *exchangeRecord, p outgoing) error {
	if !hasConn(m) || ob.deps.Front.Gone(m.Conn) { // after a crash the item can name a connection of the dead process
		ob.deps.Observer.Message(core.ClassStored, core.Stored)
		return ob.wake(ctx, m)
	}
	ob.deps.Waker.WatchAnswer(ctx, m, pingMark) // a device that then stops answering pings gets a push
	if !greeted(m) || (p.Kind == request && !takesMessages(m)) {
		ob.deps.Observer.Message(core.ClassStored, core.Queued)
		return nil // the drain is running, and will send this message
	}
	p.address = x.Address
	post, err := ob.reserve(ctx, m.Conn, x, p)
	if err != nil || !post {
		ob.deps.Observer.Message(core.ClassStored, core.Queued)
		return err // flush posts it, when there is room
	}
	switch err := ob.tryPostPayload(ctx, m.Conn, keys, p); {
	case errors.Is(err, gateway.ErrTooLarge):
		ob.deps.Observer.Message(core.ClassStored, core.Queued)
		return nil
	case err != nil:
		return ob.handleFailedPost(ctx, keys, m, x, p, err)
	}
	ob.deps.Observer.Message(core.ClassStored, core.Delivered)
	return nil
}

// handleFailedPost sees to it that the device m still gets a message whose post has failed with cause. After a first
// failure a job tries again. After a second, or if the connection is gone, the device is woken, and gets the message
// from the drain of its next connection.
func (ob *outbox) handleFailedPost(ctx context.Context, keys deviceKeys, m *core.Member, x *exchangeRecord, p outgoing, cause error) error {
	if errors.Is(cause, gateway.ErrGone) {
		ob.deps.Observer.Message(core.ClassStored, core.Stored)
		ob.deps.Sessions.ReportLost(ctx, m)
		return ob.wake(ctx, m) // ReportLost only logs a failure, so the push must not depend on it
	}
	if p.retry {
		if closeErr := ob.deps.Sessions.CloseSlowReader(ctx, name, m.Conn, cause); closeErr == nil {
			return ob.wake(ctx, m)
		}
	}
	return ob.scheduleRepost(ctx, keys, x, toDevice, cause)
}

// repostRequest posts a request again, for a client that has come back while the device has not acked it. The handler
// that stored the request may have died before it posted it; see decideRepost. A device that is offline or draining gets
// the request from its drain instead.
//
// Unlike deliverTo it asks for no push, because the request is not new. If the connection is gone, ReportLost has the
// device taken offline, and MemberLeft then sees to the push for what still waits.
func (ob *outbox) repostRequest(ctx context.Context, keys deviceKeys, m *core.Member, x *exchangeRecord) error {
	if !hasConn(m) || !takesMessages(m) {
		return nil
	}
	p := outgoing{scope: x.scope(request), address: x.Address, again: true}
	post, err := ob.reserve(ctx, m.Conn, x, p)
	if err != nil || !post {
		return err
	}
	err = ob.postPayload(ctx, m.Conn, keys, p)
	switch {
	case errors.Is(err, gateway.ErrGone):
		ob.deps.Sessions.ReportLost(ctx, m)
		return nil
	case err != nil:
		return ob.scheduleRepost(ctx, keys, x, toDevice, err)
	}
	return nil
}

// respond posts a response to the connections on which the client has published or resumed
// the exchange. If they are gone, the client will resume.
func (ob *outbox) respond(ctx context.Context, keys deviceKeys, x *exchangeRecord, payload []byte) error {
	var errs []error
	for _, c := range x.Conns {
		errs = append(errs, ob.respondOn(ctx, c, keys, x, payload))
	}
	return errors.Join(errs...)
}

// respondOn posts a response to one connection, or has a job try again.
func (ob *outbox) respondOn(ctx context.Context, c gateway.Conn, keys deviceKeys, x *exchangeRecord, payload []byte) error {
	if err := ob.postResponse(ctx, c, keys, x, payload); err != nil {
		return ob.scheduleRepost(ctx, keys, x, c, err)
	}
	return nil
}

// retryResponse is the retry that respondOn schedules. After a second failure the client is closed,
// and resumes on reconnect.
func (ob *outbox) retryResponse(ctx context.Context, c gateway.Conn, keys deviceKeys, x *exchangeRecord, payload []byte) error {
	err := ob.postResponse(ctx, c, keys, x, payload)
	if err == nil {
		return nil
	}
	if closeErr := ob.deps.Sessions.CloseSlowReader(ctx, name, c, err); closeErr != nil {
		return ob.scheduleRepost(ctx, keys, x, c, err)
	}
	return nil
}

// postResponse posts a response to one connection. One that is gone is not an error, because the client will resume.
func (ob *outbox) postResponse(ctx context.Context, c gateway.Conn, keys deviceKeys, x *exchangeRecord, payload []byte) error {
	err := ob.postPayload(ctx, c, keys, outgoing{scope: x.scope(response), payload: payload})
	if errors.Is(err, gateway.ErrGone) {
		ob.deps.Runtime.EndLost(ctx, name, c) // closes it: if the front is wrong, the client would wait on it and not resume
		return nil
	}
	return err
}

// notifyClient posts a control frame to the client's connections. One that cannot take it is closed, and
// the client asks for the state when it reconnects.
func (ob *outbox) notifyClient(ctx context.Context, x *exchangeRecord, f core.Frame) error {
	var errs []error
	for _, c := range x.Conns {
		if err := ob.post(ctx, c, f); err != nil {
			errs = append(errs, ob.deps.Sessions.CloseSlowReader(ctx, name, c, err))
		}
	}
	return errors.Join(errs...)
}

// deliverAfter is the time until the retry of a failed post.
const deliverAfter = 2 * time.Second

// toDevice stands for the device where a job names the connection to post to. The job finds the device's current one.
const toDevice gateway.Conn = ""

// scheduleRepost sends a job that posts a message again after a failure. c is a connection of the client, or toDevice.
func (ob *outbox) scheduleRepost(ctx context.Context, keys deviceKeys, x *exchangeRecord, c gateway.Conn, cause error) error {
	ob.deps.Log.WarnContext(ctx, "failed to post a message, trying again", "device", short(keys.device), "error", cause)
	b := jobBody{Device: keys.device, Generation: keys.generation, Client: x.Client, Request: x.ID, Conn: c}
	return ob.schedule(ctx, jobDeliver, b, ob.deps.Now().Add(deliverAfter))
}

// deliverJob runs a jobDeliver. It posts the response to the client's connection that the job names, or else the first
// message that waits for the device.
func (ob *outbox) deliverJob(ctx context.Context, b jobBody) error {
	keys := b.keys()
	release, err := ob.store.lockDevice(ctx, keys)
	if err != nil {
		return err
	}
	defer release()
	x, err := ob.store.loadExchange(ctx, keys, b.Request, assumeNotRevoked)
	if err != nil || x == nil || x.Client != b.Client || !x.Live() {
		return err
	}
	var k kind
	switch {
	case b.Conn != toDevice:
		k = response
	case x.Request == Accepted:
		k = request
	default:
		k = completion
	}
	if x.of(k) != Accepted {
		return nil
	}
	// A second failure of the post closes the peer. The payload is read first, so that a failure of the table
	// does not count as one.
	payload, ok, err := ob.store.loadPayload(ctx, keys, x.ID, k)
	if err != nil || !ok {
		return err
	}
	if k == response {
		return ob.retryResponse(ctx, b.Conn, keys, x, payload)
	}
	p := outgoing{scope: x.scope(k), payload: payload, again: true, retry: true}
	// On Lambda the client may not have its ack yet, which must precede the receipt; see ack_order.go.
	if err := ob.repeatClientAcks(ctx, keys, []outgoing{p}); err != nil {
		return err
	}
	return ob.deliver(ctx, keys, x, p)
}
