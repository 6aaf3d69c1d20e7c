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

// This file is the relay's side of acknowledged delivery, which docs/skald-extension.md specifies. A peer
// sends numbered envelopes, whose entries are messages or commands, and gets one result for each entry. It
// sends again what has got no result, so the relay has to detect duplicates (copies). A stored
// message waits in the recipient's mailbox, whereas a live message reaches only a connected recipient.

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

// EnvelopeRecipient implements core.EnvelopeAddresser for an envelope of one live message, whose
// late copy does no harm. A copy of a stored message or of a command must be detected, and an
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

// ackedFrame handles a frame with an acknowledgement, an envelope or both.
func (d *Dialect) ackedFrame(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, e gateway.FrameEvent) (kind string, o outcome, err error) {
	env := f.GetEnvelope()
	kind = "ack"
	if env != nil {
		kind = "envelope"
	}
	if ack := f.GetAck(); ack != 0 {
		err = d.handleAck(ctx, c, int64(min(ack, math.MaxInt64)), e)
	}
	if err != nil || env == nil {
		return kind, o, err
	}
	if fault := envelopeFault(env); fault != "" {
		o, err = d.reject(ctx, c, fault)
		return kind, o, err
	}
	return kind, o, d.envelope(ctx, c, env, e)
}

// handleAck applies the acknowledgement in the frame e.
//
// An earlier delivery of e may have resumed a paused drain and then failed, and nothing else would continue that drain.
// The numbers do not show this: the peer is ahead of the saved position both after a failed drain and after every
// ordinary message. Drain does nothing for a member whose backlog has been posted.
func (d *Dialect) handleAck(ctx context.Context, c *core.Conn, through int64, e gateway.FrameEvent) error {
	if err := d.Acknowledge(ctx, c, through); err != nil {
		return err
	}
	if !e.Redelivered || c.Drain.Paused != 0 {
		return nil
	}
	return d.Drain(ctx, c)
}

// envelope handles the entries of an envelope in order, and posts their results.
func (d *Dialect) envelope(ctx context.Context, c *core.Conn, env *skaldpb.Envelope, e gateway.FrameEvent) error {
	number := int64(env.GetNumber())
	if sometimes.True(number <= c.LastEnvelope(), "skald: an envelope comes again or late") {
		return nil
	}
	b := batch{stream: env.GetStream(), at: e.At}
	results := &skaldpb.Results{Envelope: env.GetNumber()}
	for i, in := range env.GetEntries() {
		c.BeginEntry(e.ID, i)
		b.later = env.GetEntries()[i+1:]
		handle := d.commandEntry
		if in.GetFrame().GetMessage() != nil {
			handle = d.messageEntry
		}
		o, err := handle(ctx, c, &b, in)
		if err == nil {
			err = d.afterAnswer(ctx, c, o)
		}
		if err != nil || o.senderRemoved {
			return err
		}
		results.Results = append(results.Results, o.result())
	}
	// Persist the number before answering. Once the sender has the results, a late copy must not
	// contradict them.
	if b.mustPersist {
		if err := d.deps.Conns.EnvelopeHandled(ctx, c, number, true); err != nil {
			return err
		}
	}
	if err := d.post(ctx, c, &skaldpb.RelayFrame{Results: results}); err != nil || b.mustPersist {
		return err
	}
	return d.deps.Conns.EnvelopeHandled(ctx, c, number, false)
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
		return "an envelope number must be from 1 to 2^63-1"
	case len(env.GetEntries()) > maxEntries:
		return "an envelope must have at most 64 entries"
	case commands > 1: // after a crash the first would run again, and undo the second for a moment
		return "an envelope must have at most one command"
	}
	return ""
}

// batch carries state from one entry of an envelope to the next.
type batch struct {
	stream uint64
	at     time.Time // when the front received the envelope
	// mustPersist is set if an entry was a command or was refused. Nothing else records those, so the
	// envelope's number must be written to the table.
	mustPersist bool
	// overBudget is the outcome of a message that hit the rate limit. stored maps each recipient to
	// its last stored id, as learned from a duplicate. Both let later entries be answered without a
	// read, so that an envelope that is free for its sender is also cheap for the relay.
	overBudget outcome
	stored     map[string]uint64
	// later are the entries behind the current one, and series the live messages so far, by recipient.
	later  []*skaldpb.Entry
	series map[string]*mailbox.Series
}

// seriesFor returns the series of the current entry, which is a live message for the recipient to.
// A series tracks the envelope's live messages to one recipient, so that they stay in order if the envelope is
// handled twice. It also needs to know the next stored message for that recipient.
func (b *batch) seriesFor(to string) *mailbox.Series {
	if b.series == nil {
		b.series = map[string]*mailbox.Series{}
	}
	if b.series[to] == nil {
		b.series[to] = &mailbox.Series{At: b.at}
	}
	s := b.series[to]
	s.Next = nil
	for _, in := range b.later {
		m := in.GetFrame().GetMessage()
		if !m.GetLive() && string(m.GetPeer()) == to && in.GetId() != 0 {
			s.Next = &mailbox.Order{Stream: b.stream, ID: in.GetId()}
			break
		}
	}
	return s
}

func (d *Dialect) commandEntry(ctx context.Context, c *core.Conn, b *batch, in *skaldpb.Entry) (outcome, error) {
	f := in.GetFrame()
	switch {
	case f.GetPushTest() != nil:
		return d.refuseOverLimit(ctx, c, func() (outcome, error) { return d.pushTest(ctx, c) })
	case f.GetClientStates() != nil:
		return d.refuseOverLimit(ctx, c, func() (outcome, error) { return d.clientStates(ctx, c) })
	case f.GetAlarmCommand() != nil:
		b.mustPersist = true
		return d.refuseOverLimit(ctx, c, func() (outcome, error) { return d.alarmCommand(ctx, c, f.GetAlarmCommand()) })
	}
	b.mustPersist = b.mustPersist || f.GetPresenceRequest() == nil
	kind, o, err := d.command(ctx, c, f, int64(proto.Size(f)))
	if kind == kindRelayOnly {
		return d.reject(ctx, c, "only the relay may send this frame")
	}
	if o.answer == nil {
		o.retry = true // the connection was replaced
	}
	return o, err
}

func (d *Dialect) messageEntry(ctx context.Context, c *core.Conn, b *batch, in *skaldpb.Entry) (outcome, error) {
	f := in.GetFrame()
	msg := &mailbox.Message{}
	to := string(f.GetMessage().GetPeer())
	if !f.GetMessage().GetLive() {
		if in.GetId() == 0 {
			return d.reject(ctx, c, "a stored message must have an id")
		}
		if in.GetId() < b.stored[to] {
			return outcome{}, nil
		}
		msg.Order = &mailbox.Order{Stream: b.stream, ID: in.GetId(), After: in.GetAfter()}
		msg.Expendable = in.GetExpendable()
		msg.Hints = hintsOf(in)
		if c.Role == roleAgent {
			msg.Tag = in.GetTag()
		}
	} else if d.deps.Distributed { // one process never handles an envelope twice
		msg.Series = b.seriesFor(to)
	}
	if b.overBudget.retry {
		return b.overBudget, nil
	}
	o, err := d.message(ctx, c, f, int64(proto.Size(f)), msg)
	switch {
	case o.retryAfter != 0:
		b.overBudget = o
	case msg.Order == nil:
	case msg.Order.Stored != 0:
		if b.stored == nil {
			b.stored = map[string]uint64{}
		}
		b.stored[to] = msg.Order.Stored
	case o.answer != nil && !o.retry:
		b.mustPersist = true
	}
	return o, err
}

func hintsOf(in *skaldpb.Entry) mailbox.Hints {
	h := mailbox.Hints{PushTTL: time.Duration(in.GetTtlSeconds()) * time.Second, Transient: in.GetTransient(), Topic: in.GetTopic()}
	switch in.GetUrgency() {
	case skaldpb.Urgency_URGENCY_NONE:
		h.Urgency = mailbox.UrgencyNone
	case skaldpb.Urgency_URGENCY_LOW:
		h.Urgency = mailbox.UrgencyLow
	}
	switch in.GetPriority() {
	case skaldpb.Priority_PRIORITY_LOW:
		h.Priority = mailbox.PriorityLow
	case skaldpb.Priority_PRIORITY_HIGH:
		h.Priority = mailbox.PriorityHigh
	}
	return h
}
