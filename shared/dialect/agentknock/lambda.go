package agentknock

import (
	"context"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/wake"
)

// On Lambda the handlers of one device run concurrently, and any of them may die halfway. This file makes sure that the
// device still learns of what such a handler has stored.

// wakeMissed is called by the sweep. It wakes an offline device for which messages wait, unless it was woken since it
// left. The function for its Disconnect may have died before it asked for the push, and API Gateway reports an end only once.
func (ob *outbox) wakeMissed(ctx context.Context, m *core.Member) error {
	if !ob.deps.Distributed || m == nil {
		return nil
	}
	if hasConn(m) || !hasPushToken(m) || wake.WokenSince(m, m.Seen) {
		return nil
	}
	return ob.wakeForWaiting(ctx, m)
}

// upgradeCheckAfter is long enough for an upgrade to have succeeded or failed, however slow it is; see gateway.MayOpen.
const upgradeCheckAfter = time.Minute

// scheduleUpgradeCheck is called before a device joins with the connection c. It schedules a drain for later.
//
// Suppose that the function joins the device, and then dies or fails to send the job of the first drain. The connection
// never opens, so no Disconnect follows, and a phone that sleeps does not dial again. It would count as draining, and get
// no push until the sweep. The later drain finds the connection gone, and takes the device offline. On a connection that
// has opened it is one more flush, which does no harm.
//
// The first drain cannot be sent this early in its place. If it ran before a slow join, it would take the connection
// for a replaced one, and close it.
func (rg *registry) scheduleUpgradeCheck(ctx context.Context, c *core.Conn) error {
	if !rg.deps.Distributed {
		return nil // one process ends the connection of a failed Connect itself
	}
	return rg.deps.Jobs.ScheduleDrain(ctx, c, rg.deps.Now().Add(upgradeCheckAfter))
}

// reloadDevice returns the device as it is after a client's frame has changed an exchange. In one
// process the lock has kept it unchanged. On Lambda a drain may have ended meanwhile without seeing the
// change. A handler that still saw the device as draining would leave its message to that drain.
func (ob *outbox) reloadDevice(ctx context.Context, keys deviceKeys, before *core.Member) (*core.Member, error) {
	if !ob.deps.Distributed {
		return before, nil
	}
	return ob.store.loadDevice(ctx, keys)
}

// finishForSuspended is called after a client's frame was refused and its connection closed. client may be nil.
//
// A handler stores a client's message or ack, and dies before it tells the device. The device then suspends the client, so
// the redelivered frame is refused. A device that stays connected would never get the message or the receipt, so this
// function sends it. A revoked client needs none of that, because its exchanges have ended.
func (fh *frameHandler) finishForSuspended(ctx context.Context, c *core.Conn, keys deviceKeys, client *clientRecord, f frame) error {
	if !fh.deps.Distributed || client == nil || client.State != stateSuspended {
		return nil
	}
	x, err := fh.store.loadExchange(ctx, keys, f.Request, assumeNotRevoked)
	if err != nil || x == nil || x.Client != client.ID {
		return err
	}
	var device *core.Member // not read yet: on Lambda both calls below read it themselves, see reloadDevice
	changedByThisFrame := x.ClientFrame == c.FrameID()
	if f.Type == typeAck && changedByThisFrame {
		return fh.onResponseAck(ctx, keys, device, f.scope, outcome{x: x, verdict: Repeated, redelivered: true})
	}
	if f.Type != typeMessage || x.of(f.Kind) != Accepted {
		return nil
	}
	next := completion
	if x.Request == Accepted {
		next = request // the device's ack of it triggers the completion
	}
	return fh.outbox.deliverForClient(ctx, keys, device, x, next, nil) // nil: the stored payload
}

const (
	// deliveryCheckAfter is longer than the retries of a frame usually take, so the job mostly finds nothing to do.
	deliveryCheckAfter = 30 * time.Second
	// deliveryCheckSendTime bounds the sending of that job, because the frame may have used up its own time.
	deliveryCheckSendTime = 500 * time.Millisecond
)

// scheduleDeliveryCheck is called when handling a client's message has failed. It schedules a job that posts the
// message if it is stored but undelivered. Retries are not enough: the queue gives up on a frame that keeps
// failing, and a client that has received the ack does not resend.
func (ob *outbox) scheduleDeliveryCheck(ctx context.Context, keys deviceKeys, s scope) error {
	if !ob.deps.Distributed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deliveryCheckSendTime)
	defer cancel()
	b := jobBody{Device: keys.device, Generation: keys.generation, Client: s.Client, Request: s.Request, Conn: toDevice}
	return ob.schedule(ctx, jobDeliver, b, ob.deps.Now().Add(deliveryCheckAfter))
}
