package relay

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/table"
)

// The state that the core keeps for peers that acknowledge what they receive and number what they
// send; see [Joining].Acknowledges.

// AckKeeper is a Keeper whose members may acknowledge frames themselves.
type AckKeeper interface {
	// Holds reports whether the frame with a number is still kept for a member.
	Holds(ctx context.Context, m *Member, seq int64) (bool, error)
}

// Acknowledges reports whether the peer acknowledges what it receives.
func (c *Conn) Acknowledges() bool { return c.acks }

// Acknowledges reports whether the member is connected and acknowledges what it receives. The
// attribute holds an epoch, so a join by a release that does not know it turns it off.
func (m *Member) Acknowledges() bool { return m.Conn != "" && m.LastAcknowledged() }

// LastAcknowledged reports whether the latest connection of the member, present or past, acknowledged.
func (m *Member) LastAcknowledged() bool { return m.Epoch > 0 && m.attrs[attrAcks].Num() == m.Epoch }

// AckOverdue is the number of the last frame that the member has failed to acknowledge in time on
// its latest connection, 0 if there is none.
func (m *Member) AckOverdue() int64 { return m.attrs[attrAckOverdue].Num() }

// PushForUnacked asks for a push to a connected member that has not acknowledged a stored frame in
// time. Until it does, it gets pushes as if it were offline.
func (r *Relay) PushForUnacked(ctx context.Context, m *Member, seq int64) error {
	if m.Token == "" || r.Limits().Silence == 0 {
		return nil
	}
	if m.AckOverdue() < seq {
		_, err := r.table.Write(ctx, m.WriteOp(table.Attrs{attrAckOverdue: table.Number(seq)}, m.IfLane(), m.IfConn()))
		if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a connection ended while its acknowledgement was overdue") {
			return nil // its end causes the push
		}
		if err != nil {
			return fmt.Errorf("failed to note an overdue acknowledgement: %w", err)
		}
	}
	return r.Wake(ctx, m.Group, m.Key, seq)
}

// acksInTime reports whether no acknowledgement of a member is overdue.
func (r *Relay) acksInTime(ctx context.Context, m *Member) (bool, error) {
	k, ok := r.keeper(m.Group).(AckKeeper)
	if !ok || m.AckOverdue() == 0 {
		return true, nil
	}
	held, err := k.Holds(ctx, m, m.AckOverdue())
	return !held, err
}

// LastEnvelope is the highest number that [Relay.EnvelopeHandled] has recorded.
func (c *Conn) LastEnvelope() int64 { return c.envelope }

// EnvelopeHandled records the number of an envelope, so that copies of it and older ones can be
// ignored. Unless durable is set, a function only keeps the number in memory, because a write for
// each live message would double its cost.
func (r *Relay) EnvelopeHandled(ctx context.Context, c *Conn, number int64, durable bool) error {
	c.envelope = number
	if r.distributed && !durable {
		r.unsaved.envelopeHandled(c.ID, number)
		return nil
	}
	return r.changeConn(ctx, c.ID, table.Op{Set: table.Attrs{recEnvelope: table.Number(number)}})
}

// BeginEntry makes entry i of the envelope with this event id the frame that is being handled: it
// has an id of its own, and counts against the rate limits by itself.
func (c *Conn) BeginEntry(eventID string, i int) {
	if eventID != "" {
		c.frame = eventID + "#" + strconv.Itoa(i)
	}
}

// MessageBudgetIn is how long it takes until [Relay.TakeMessage] has a new budget.
func (r *Relay) MessageBudgetIn(c *Conn) time.Duration {
	if r.distributed {
		return c.messages.Left(r.now())
	}
	return r.rates.Left(windowName{c.ID, false}, r.now())
}

// ControlBudgetIn is how long it takes until [Relay.TakeControl] has a new budget.
func (r *Relay) ControlBudgetIn(c *Conn) time.Duration {
	if r.distributed {
		return c.control.Left(r.now())
	}
	return r.rates.Left(windowName{c.ID, true}, r.now())
}
