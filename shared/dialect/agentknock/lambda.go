package agentknock

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/wake"
	"blindpost/shared/table"
)

// This file holds what only Lambda needs, where the handlers of one device run concurrently.

// A client's resume (its query for an exchange's state) can overtake its request. The relay then
// answers "inactive" and the client gives up, so the request must not begin an exchange afterwards.
// The resume therefore stores a fence, a placeholder record with Fence set, under the exchange's key.
// It blocks the requests that the front received before the resume.

// fenceTTL is longer than a queue keeps retrying a frame.
const fenceTTL = time.Hour

// blocks reports whether cmd was sent before the resume that left the fence x, which may be nil.
// Within the same millisecond, only frames on the resume's connection count as later.
func (x *record) blocks(cmd command) bool {
	if x == nil || x.Client != cmd.Client {
		return false
	}
	at := cmd.at.UnixMilli()
	fence := x.Fence.UnixMilli()
	return at < fence || (at == fence && !slices.Contains(x.Conns, cmd.conn))
}

// ifNoExchange is the condition that an exchange's key still holds the given fence, or nothing.
func ifNoExchange(fence *record) table.Cond {
	if fence == nil {
		return table.IfAbsent()
	}
	return table.IfEqual(exchangeFence, table.Number(fence.Fence.UnixMilli()))
}

// writeFence stores a fence for a client's resume of an unknown exchange.
func (ex *exchanges) writeFence(ctx context.Context, keys deviceKeys, cmd command) error {
	now := ex.deps.Now()
	if !ex.deps.Distributed || timeOf(cmd.Request).Before(now.Add(-maxAge)) {
		return nil // frames are handled as they come, or no exchange can begin with this id
	}
	x := &record{ID: cmd.Request, Client: cmd.Client, Fence: cmd.at, Conns: []gateway.Conn{cmd.conn}}
	if cmd.fence.blocks(cmd) {
		x.Fence = cmd.fence.Fence
		x.Conns = nil
	}
	op := table.Op{
		Action: table.Put, Key: keys.exchangeKey(x.ID), Set: x.attrs(), Expires: now.Add(fenceTTL), Conds: []table.Cond{ifNoExchange(cmd.fence)},
	}
	if _, err := ex.deps.Table.Write(ctx, op); err != nil {
		return fmt.Errorf("write a fence for device %s: %w", short(keys.device), err)
	}
	return nil
}

// For each response, a device must get the ack ("stored") before the receipt ("delivered"), but the
// function that posts the ack may be slow. So the connection's flow-control window records the posted
// acks. If a receipt's ack is not recorded, the ack is posted again first.

// The prefixes of an ack and of its receipt. The rest of the two frames is identical.
const (
	ackPrefix     = `{"type":"` + typeAck + `"`
	receiptPrefix = `{"type":"` + typeReceipt + `"`
)

// maxPostedAcks bounds window.PostedAcks: a response that is discarded never gets a receipt.
const maxPostedAcks = 64

func ackChecksum(ack string) uint32 { return crc32.ChecksumIEEE([]byte(ack)) }

// nextQueued dequeues the oldest control frame, or returns the ack that must precede it. before are the
// frames that the caller is about to post.
func (w *window) nextQueued(before []string) string {
	next := w.Queued[0]
	if rest, ok := strings.CutPrefix(next, receiptPrefix); ok && w.shared {
		ack := ackPrefix + rest
		if i := slices.Index(w.PostedAcks, ackChecksum(ack)); i >= 0 {
			w.PostedAcks = slices.Delete(w.PostedAcks, i, i+1)
		} else if !slices.Contains(before, ack) {
			return ack
		}
	}
	w.Queued = w.Queued[1:]
	return next
}

// recordPostedAcks records the posted acks whose receipts are still to come.
func (ob *outbox) recordPostedAcks(ctx context.Context, c gateway.Conn, posted []string) error {
	if !ob.deps.Distributed {
		return nil
	}
	var checksums []uint32
	for _, text := range posted {
		if rest, ok := strings.CutPrefix(text, ackPrefix); ok && !slices.Contains(posted, receiptPrefix+rest) {
			checksums = append(checksums, ackChecksum(text))
		}
	}
	if len(checksums) == 0 {
		return nil
	}
	return ob.updateWindow(ctx, c, func(w *window) bool {
		w.PostedAcks = append(w.PostedAcks, checksums...)
		w.PostedAcks = w.PostedAcks[max(0, len(w.PostedAcks)-maxPostedAcks):]
		return false
	})
}

// repeatAcks acks messages to their client again before the device gets them, so that the ack precedes
// the receipt even if the function that stored them is slow or dead. A duplicate ack is harmless.
func (ob *outbox) repeatAcks(ctx context.Context, keys deviceKeys, messages []outgoing) error {
	if !ob.deps.Distributed {
		return nil
	}
	x, err := ob.store.loadExchange(ctx, keys, messages[0].Request, false)
	if err != nil || x == nil || x.Heard {
		return err
	}
	for _, p := range messages {
		if err := ob.notifyClient(ctx, x, ackFrame(p.scope)); err != nil {
			return err
		}
	}
	return nil
}

// wakeMissed wakes an offline device for which messages wait, unless it was woken since it left. The
// function for its Disconnect may have died before it did, and API Gateway reports an end only once.
func (ob *outbox) wakeMissed(ctx context.Context, m *core.Member) error {
	if !ob.deps.Distributed || m == nil || m.Conn != "" || m.Token == "" || wake.WokenSince(m, m.Seen) {
		return nil
	}
	return ob.wakeForWaiting(ctx, m)
}

// reloadDevice returns the device as it is after a client's frame has changed an exchange. In one
// process the lock has kept it unchanged. On Lambda its drain may have ended meanwhile and missed the
// change.
func (ob *outbox) reloadDevice(ctx context.Context, keys deviceKeys, before *core.Member) (*core.Member, error) {
	if !ob.deps.Distributed {
		return before, nil
	}
	return ob.store.loadDevice(ctx, keys)
}

// finishForSuspended is called after a client's frame was refused. If the frame is a redelivery, an earlier
// run may have applied it before the client was suspended, and died before notifying the device. So the
// notification is repeated here, because a device that stays connected would never get it. client may be nil.
func (fh *frameHandler) finishForSuspended(ctx context.Context, c *core.Conn, keys deviceKeys, client *clientRecord, f frame) error {
	if !fh.deps.Distributed || client == nil || client.State != stateSuspended {
		return nil
	}
	x, err := fh.store.loadExchange(ctx, keys, f.Request, false)
	if err != nil || x == nil || x.Client != client.ID {
		return err
	}
	if f.Type == typeAck && x.ClientFrame == c.FrameID() {
		return fh.onResponseAck(ctx, keys, nil, f.scope, outcome{x: x, verdict: Repeated, redelivered: true})
	}
	if f.Type != typeMessage || x.of(f.Kind) != Accepted {
		return nil
	}
	next := completion
	if x.Request == Accepted {
		next = request // the device's ack of it triggers the completion
	}
	return fh.outbox.deliverFrom(ctx, keys, nil, x, next, nil)
}

const (
	// fallbackAfter is longer than the retries of a frame usually take, so the job mostly finds nothing to do.
	fallbackAfter = 30 * time.Second
	// fallbackSendTime bounds the sending of that job, because the frame may have used up its own time.
	fallbackSendTime = 500 * time.Millisecond
)

// scheduleFallback is called when handling a client's message has failed. It schedules a job that posts the
// message if it is stored but undelivered. Retries are not enough: the queue gives up on a frame that keeps
// failing, and a client that has received the ack does not resend.
func (ob *outbox) scheduleFallback(ctx context.Context, keys deviceKeys, s scope) error {
	if !ob.deps.Distributed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fallbackSendTime)
	defer cancel()
	b := jobBody{Device: keys.device, Generation: keys.generation, Client: s.Client, Request: s.Request}
	return ob.schedule(ctx, jobDeliver, b, ob.deps.Now().Add(fallbackAfter))
}
