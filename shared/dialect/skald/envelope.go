package skald

import (
	"context"
	"encoding/hex"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/relay/mailbox"
)

// The relay's side of acknowledged delivery, which docs/skald-extension.md specifies.

const (
	maxEntries = 64
	// minAckedReadLimit fits every envelope of a stored message, however low the operator has set
	// the limits. A frame above the read limit ends the connection without a result, so its
	// sender would send it again for ever.
	minAckedReadLimit = 65 << 10
)

var _ mailbox.Numberer = (*Dialect)(nil)

// Numbered implements mailbox.Numberer. Protobuf merges concatenated messages, so the stored frame
// need not be decoded.
func (d *Dialect) Numbered(f core.Frame, number, after int64) core.Frame {
	tail := &skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{Number: uint64(number), After: uint64(after)}}
	data, _ := proto.MarshalOptions{}.MarshalAppend(slices.Clip(f.Data), tail) // two numbers cannot fail
	return core.Frame{Data: data}
}

var _ core.EnvelopeAddresser = (*Dialect)(nil)

// EnvelopeRecipient implements core.EnvelopeAddresser for an envelope of one live message, whose late
// copy does no harm. That of a stored message or a command has to be recognised, and an
// acknowledgement needs the state of the drain.
func (d *Dialect) EnvelopeRecipient(e gateway.FrameEvent) string {
	var f skaldpb.RelayFrame
	if e.Oversize || e.Text || proto.Unmarshal(e.Data, &f) != nil || f.GetFrame() != nil || f.GetAck() != 0 {
		return ""
	}
	entries := f.GetEnvelope().GetEntries()
	if len(entries) != 1 || envelopeFault(f.GetEnvelope()) != "" {
		return ""
	}
	if m := entries[0].GetFrame().GetMessage(); m.GetLive() && len(m.GetPeer()) == keySize {
		return hex.EncodeToString(m.GetPeer())
	}
	return ""
}

// entry is the entry of an envelope that is being handled. It travels in the context, so that the
// handlers of the base protocol serve both: what they reply becomes its result.
type entry struct {
	result skaldpb.Result
	// order, expendable and hints are set for a stored message.
	order      *mailbox.Order
	expendable bool
	hints      mailbox.Hints
	// closed says that the handler has closed the connection.
	closed bool
}

type entryKey struct{}

// entryOf returns nil for a plain frame.
func entryOf(ctx context.Context, c *core.Conn) *entry {
	if !c.Acknowledges() {
		return nil
	}
	e, _ := ctx.Value(entryKey{}).(*entry)
	return e
}

// ackedFrame handles a frame with an acknowledgement, an envelope or both.
func (d *Dialect) ackedFrame(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, eventID string) (kind string, _ error) {
	if kind = "ack"; f.GetEnvelope() != nil {
		kind = "envelope"
	}
	if ack := f.GetAck(); ack != 0 {
		if err := d.Acknowledge(ctx, c, int64(min(ack, math.MaxInt64))); err != nil {
			return kind, err
		}
	}
	if f.GetEnvelope() == nil {
		return kind, nil
	}
	return kind, d.envelope(ctx, c, f.GetEnvelope(), eventID)
}

func (d *Dialect) envelope(ctx context.Context, c *core.Conn, env *skaldpb.Envelope, eventID string) error {
	if fault := envelopeFault(env); fault != "" {
		return d.reject(ctx, c, fault)
	}
	number := int64(env.GetNumber())
	if sometimes.True(number <= c.LastEnvelope(), "skald: an envelope comes again or late") {
		return nil
	}
	b := batch{stream: env.GetStream()}
	results := &skaldpb.Results{Envelope: env.GetNumber()}
	for i, in := range env.GetEntries() {
		c.BeginEntry(eventID, i)
		e := new(entry)
		if err := d.handleEntry(context.WithValue(ctx, entryKey{}, e), c, &b, in, e); err != nil || e.closed {
			return err
		}
		results.Results = append(results.Results, &e.result)
	}
	// Before the answer: once the sender knows it, no older copy may contradict it.
	if b.decisive {
		if err := d.core.Conns.EnvelopeHandled(ctx, c, number, true); err != nil {
			return err
		}
	}
	if err := d.post(ctx, c, &skaldpb.RelayFrame{Results: results}); err != nil || b.decisive {
		return err
	}
	return d.core.Conns.EnvelopeHandled(ctx, c, number, false)
}

// envelopeFault says why an envelope cannot be handled, "" if it can.
func envelopeFault(env *skaldpb.Envelope) string {
	commands := 0
	for _, in := range env.GetEntries() {
		if in.GetFrame().GetMessage() == nil {
			commands++
		}
	}
	switch {
	case env.GetNumber() == 0 || env.GetNumber() > math.MaxInt64:
		return "an envelope has a number"
	case len(env.GetEntries()) > maxEntries:
		return "an envelope has at most 64 entries"
	case commands > 1: // after a crash the first would run again, and undo the second for a moment
		return "an envelope has at most one command"
	}
	return ""
}

// batch is what the earlier entries of an envelope mean for the later ones.
type batch struct {
	stream uint64
	// decisive says that an entry was a command or was refused, which only the number of the
	// envelope records.
	decisive bool
	// overBudget is the result of a message that met the rate limit, and stored the last id that a
	// copy has found stored, by recipient. Both answer later entries without a read, so that
	// an envelope that costs its sender no budget costs us little.
	overBudget *skaldpb.Result
	stored     map[string]uint64
}

func (d *Dialect) handleEntry(ctx context.Context, c *core.Conn, b *batch, in *skaldpb.Entry, e *entry) error {
	f, r := in.GetFrame(), &e.result
	size := int64(proto.Size(f))
	m := f.GetMessage()
	if m == nil {
		if f.GetPushTest() != nil {
			return d.limited(ctx, c, func() error { return d.pushTest(ctx, c) })
		}
		if f.GetClientStates() != nil {
			return d.limited(ctx, c, func() error { return d.clientStates(ctx, c) })
		}
		b.decisive = b.decisive || f.GetPresenceRequest() == nil
		_, err := d.command(ctx, c, f, size)
		if r.Answer == nil {
			r.Retry = true // the connection was replaced
		}
		return err
	}
	to := string(m.GetPeer())
	if !m.GetLive() {
		if in.GetId() == 0 {
			return d.reject(ctx, c, "a stored message has an id")
		}
		if in.GetId() < b.stored[to] {
			return nil
		}
		e.order = &mailbox.Order{Stream: b.stream, ID: in.GetId(), After: in.GetAfter()}
		e.expendable, e.hints = in.GetExpendable(), hintsOf(in)
	}
	if over := b.overBudget; over != nil {
		r.Answer, r.Retry, r.RetryAfterMs = over.Answer, true, over.RetryAfterMs
		return nil
	}
	err := d.message(ctx, c, f, size)
	switch {
	case r.RetryAfterMs != 0:
		b.overBudget = r
	case e.order == nil:
	case e.order.Stored != 0:
		if b.stored == nil {
			b.stored = map[string]uint64{}
		}
		b.stored[to] = e.order.Stored
	case r.Answer != nil && !r.Retry:
		b.decisive = true
	}
	return err
}

func hintsOf(in *skaldpb.Entry) mailbox.Hints {
	h := mailbox.Hints{PushTTL: time.Duration(in.GetTtlSeconds()) * time.Second, Repeatable: in.GetTransient(), Topic: in.GetTopic()}
	switch in.GetUrgency() {
	case skaldpb.Urgency_URGENCY_NONE:
		h.Urgency = mailbox.UrgencyNone
	case skaldpb.Urgency_URGENCY_LOW:
		h.Urgency = mailbox.UrgencyLow
	}
	return h
}

// tooFast answers a frame that is over a per-minute limit, which has a new budget after wait.
func (d *Dialect) tooFast(ctx context.Context, c *core.Conn, wait time.Duration, message string) error {
	if e := entryOf(ctx, c); e != nil {
		e.result.Retry, e.result.RetryAfterMs = true, uint32(max(wait, 0).Milliseconds())+1
	}
	return d.fail(ctx, c, codeRateLimited, message)
}

// cutOff closes the connection of a member that was removed.
func (d *Dialect) cutOff(ctx context.Context, c *core.Conn) error {
	if e := entryOf(ctx, c); e != nil {
		e.closed = true
	}
	if err := d.post(ctx, c, errorFrame(codeUnauthorized, "the client is not authorised")); err != nil {
		return err
	}
	return d.close(ctx, c, gateway.ClosePolicy, codeUnauthorized)
}
