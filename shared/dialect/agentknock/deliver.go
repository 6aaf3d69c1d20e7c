package agentknock

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
)

// parcel is a message to be posted.
type parcel struct {
	scope
	address string // of an initial pairing
	payload []byte // nil: the stored one
	// again says that it may be posted once more on the same connection.
	again bool
	// retry says that a post of it has failed. If this one fails too, the device is closed.
	retry bool
}

// answerMark asks the front for an answer to what is posted to a device, so that the core can
// tell whether its connection is silent. What the answer says of the message is nothing: see
// Confirmed.
const answerMark = 1

// postPayload posts a message. The outcome is 0 if its payload is no longer stored, or if
// it was not posted; the error is gateway.ErrGone if the connection is gone.
func (d *Dialect) postPayload(ctx context.Context, c gateway.Conn, h deviceKeys, p parcel) (gateway.Outcome, error) {
	if p.payload == nil {
		payload, ok, err := d.loadPayload(ctx, h, p.Request, p.Kind)
		if err != nil || !ok {
			return 0, err
		}
		p.payload = payload
	}
	var mark uint64
	if p.Kind == response {
		p.address = ""
	} else {
		mark = answerMark
	}
	outcome, err := d.core.PostTraced(ctx, c, messageFrame(p.scope, p.address, p.payload).Message(mark), h.trace(p.scope, relay.TrailPosted, "", len(p.payload)))
	if errors.Is(err, gateway.ErrTooLarge) {
		// This front will never carry the message; another one may.
		d.core.Observer().Dropped(relay.ClassLive, "too_large_for_front", 1)
		return 0, nil
	}
	return outcome, err
}

// deliver posts a message to the device if it is connected, else asks for a push. The
// message is stored, so a failure here cannot lose it.
func (d *Dialect) deliver(ctx context.Context, h deviceKeys, x *record, p parcel) error {
	m, err := d.device(ctx, h)
	if err != nil || m == nil {
		return err
	}
	return d.deliverTo(ctx, h, m, x, p)
}

// deviceAfter is the device after a frame of a client has changed an exchange. Where the
// device is held it is as it was read before; elsewhere it may have turned open meanwhile,
// and no drain would find the change.
func (d *Dialect) deviceAfter(ctx context.Context, h deviceKeys, before *relay.Member) (*relay.Member, error) {
	if !d.distributed() {
		return before, nil
	}
	return d.device(ctx, h)
}

// deliverFrom is deliver for a frame of a client, which has read the device before.
func (d *Dialect) deliverFrom(ctx context.Context, h deviceKeys, before *relay.Member, x *record, k kind, payload []byte) error {
	m, err := d.deviceAfter(ctx, h, before)
	if err != nil || m == nil {
		return err
	}
	return d.deliverTo(ctx, h, m, x, parcel{scope: x.scope(k), payload: payload, again: true})
}

func (d *Dialect) deliverTo(ctx context.Context, h deviceKeys, m *relay.Member, x *record, p parcel) error {
	if m.Conn == "" || d.core.Front().Gone(m.Conn) {
		d.core.Observer().Message(relay.ClassStored, relay.Stored)
		return d.wake(ctx, m)
	}
	d.core.WatchAnswer(ctx, m, answerMark)
	if !greeted(m) || (p.Kind == request && !takesMessages(m)) {
		d.core.Observer().Message(relay.ClassStored, relay.Queued)
		return nil // the drain is running, and will send this message
	}
	p.address = x.Address
	if post, err := d.offer(ctx, m.Conn, x, p.Kind, p.again); err != nil || !post {
		d.core.Observer().Message(relay.ClassStored, relay.Queued)
		return err // flow posts it, when there is room
	}
	_, err := d.postPayload(ctx, m.Conn, h, p)
	switch {
	case errors.Is(err, gateway.ErrGone):
		d.core.Observer().Message(relay.ClassStored, relay.Stored)
		d.core.ReportLost(ctx, m)
		return d.wake(ctx, m)
	case err != nil && p.retry && d.core.CloseSlowReader(ctx, m.Conn, err) == nil:
		return d.wake(ctx, m)
	case err != nil:
		return d.deliverLater(ctx, h, x, "", err)
	}
	d.core.Observer().Message(relay.ClassStored, relay.Delivered)
	return nil
}

// remind posts a request once more to a device that is connected.
func (d *Dialect) remind(ctx context.Context, h deviceKeys, m *relay.Member, x *record) error {
	if m.Conn == "" || !takesMessages(m) {
		return nil
	}
	if post, err := d.offer(ctx, m.Conn, x, request, true); err != nil || !post {
		return err
	}
	_, err := d.postPayload(ctx, m.Conn, h, parcel{scope: x.scope(request), address: x.Address})
	switch {
	case errors.Is(err, gateway.ErrGone):
		d.core.ReportLost(ctx, m)
		return nil
	case err != nil:
		return d.deliverLater(ctx, h, x, "", err)
	}
	return nil
}

// respond posts a response to the connections on which the client has published or resumed
// the exchange. If they are gone, the client will resume.
func (d *Dialect) respond(ctx context.Context, h deviceKeys, x *record, payload []byte) error {
	var errs []error
	for _, c := range x.Conns {
		errs = append(errs, d.respondOn(ctx, c, h, x, payload))
	}
	return errors.Join(errs...)
}

// respondOn posts a response to one connection, or has a job try again.
func (d *Dialect) respondOn(ctx context.Context, c gateway.Conn, h deviceKeys, x *record, payload []byte) error {
	if err := d.postResponse(ctx, c, h, x, payload); err != nil {
		return d.deliverLater(ctx, h, x, c, err)
	}
	return nil
}

// respondAgain is that job. After a second failure the client has to come back and resume.
func (d *Dialect) respondAgain(ctx context.Context, c gateway.Conn, h deviceKeys, x *record, payload []byte) error {
	err := d.postResponse(ctx, c, h, x, payload)
	if err == nil || d.core.CloseSlowReader(ctx, c, err) == nil {
		return nil
	}
	return d.deliverLater(ctx, h, x, c, err)
}

func (d *Dialect) postResponse(ctx context.Context, c gateway.Conn, h deviceKeys, x *record, payload []byte) error {
	_, err := d.postPayload(ctx, c, h, parcel{scope: x.scope(response), payload: payload})
	if errors.Is(err, gateway.ErrGone) {
		d.core.EndLost(ctx, c)
		return nil
	}
	return err
}

// toClient posts an ack or a receipt to the connections of the client, in a handler of the device.
// A client that does not get it is closed, and asks for the state when it is back.
func (d *Dialect) toClient(ctx context.Context, x *record, f relay.Frame) error {
	var errs []error
	for _, c := range x.Conns {
		if _, err := d.post(ctx, c, f); err != nil {
			errs = append(errs, d.core.CloseSlowReader(ctx, c, err))
		}
	}
	return errors.Join(errs...)
}

// distributed reports whether handlers of a device may run at the same time, in other
// processes.
func (d *Dialect) distributed() bool { return d.core.Distributed() }

// ackBefore posts the acks of messages before the device gets them. The handler that has accepted
// them may be slow or dead, and no clock tells when its second run is over. The ack must reach the
// client before the receipt. A second ack does no harm.
func (d *Dialect) ackBefore(ctx context.Context, h deviceKeys, parcels []parcel) error {
	if !d.distributed() {
		return nil
	}
	x, err := d.loadExchange(ctx, h, parcels[0].Request, false)
	if err != nil || x == nil || x.Heard {
		return err
	}
	for _, p := range parcels {
		if err := d.toClient(ctx, x, ackFrame(p.scope)); err != nil {
			return err
		}
	}
	return nil
}

// deliverAfter is the time until the retry of a failed post.
const deliverAfter = 2 * time.Second

// deliverLater sends a job that posts a message again: to the connection c of the client,
// or to the device if c is "".
func (d *Dialect) deliverLater(ctx context.Context, h deviceKeys, x *record, c gateway.Conn, cause error) error {
	d.core.Log().WarnContext(ctx, "failed to post a message, trying again", "device", short(h.device), "error", cause)
	b := jobBody{Device: h.device, Generation: h.generation, Client: x.Client, Request: x.ID, Conn: c}
	return d.later(ctx, jobDeliver, b, d.core.Now().Add(deliverAfter))
}

// deliverJob posts the message that waits in an exchange: for the connection of the
// client that the job names, or for the device.
func (d *Dialect) deliverJob(ctx context.Context, b jobBody) error {
	h := b.keys()
	release, err := d.hold(ctx, h)
	if err != nil {
		return err
	}
	defer release()
	x, err := d.loadExchange(ctx, h, b.Request, false)
	if err != nil || x == nil || x.Client != b.Client || !x.Live() {
		return err
	}
	var k kind
	switch {
	case b.Conn != "":
		k = response
	case x.Request == Accepted:
		k = request
	default:
		k = completion
	}
	if x.of(k) != Accepted {
		return nil
	}
	// Read here, so that only a failure of the front closes a peer.
	payload, ok, err := d.loadPayload(ctx, h, x.ID, k)
	if err != nil || !ok {
		return err
	}
	if k == response {
		return d.respondAgain(ctx, b.Conn, h, x, payload)
	}
	return d.deliver(ctx, h, x, parcel{scope: x.scope(k), payload: payload, again: true, retry: true})
}
