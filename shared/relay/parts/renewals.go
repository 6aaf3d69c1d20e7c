package parts

import (
	"context"
	"time"

	"blindpost/shared/table"
)

// Renewals is the part of a mailbox.Mailbox with which its dialect keeps a deposited frame beyond the message TTL.
type Renewals struct {
	// Interval is the time between two renewals of a frame. The simulation shortens it.
	Interval time.Duration
	// Op returns the operation that lets the frame under seq wait for ttl from now, but only until its age is maxAge. It
	// reports false if the frame has left the mailbox, or already waits until that age. The operation fails if the frame
	// has left since. It does not move the deadline of the frame's push.
	Op func(ctx context.Context, lane string, seq int64, ttl, maxAge time.Duration) (table.Op, bool, error)
}

// RenewalsHolder is embedded in mailbox.Mailbox. It has no exported field or method.
type RenewalsHolder struct{ r *Renewals }

// HoldRenewals makes a RenewalsHolder.
func HoldRenewals(r *Renewals) RenewalsHolder { return RenewalsHolder{r} }

func (h RenewalsHolder) renewals() *Renewals { return h.r }

// RenewalsOf returns the renewals of a *mailbox.Mailbox, or of a dialect that embeds one.
func RenewalsOf(b interface{ renewals() *Renewals }) *Renewals { return b.renewals() }
