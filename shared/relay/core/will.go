package core

import (
	"context"
	"time"
)

// This file has what the core knows of wills. A will is a message that a protocol delivers once a member has been away
// for a time. The core reports each absence to the protocol, and shows the will to the operator.

// Will is the will of a group's root, as the operator sees it.
type Will struct {
	After time.Duration
	// HasFired stays set until the root is back, and has sent the end.
	HasFired bool
}

// reportAbsent calls [Features.Absent] for a member that has no connection, or is losing it now.
func (ps *Protocols) reportAbsent(ctx context.Context, m *Member, now time.Time) (hasJob bool, _ error) {
	absent := ps.Of(m.Group).Absent
	if absent == nil || m.Removed {
		return false, nil
	}
	return absent(ctx, m, Earliest(m.lastConnected(now), now)) // the clock may have been set back
}
