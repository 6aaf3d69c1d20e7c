package mailbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// This file has the poster, and what it does after a post has failed. If the connection is gone, it reports the
// connection as lost. After any other failure it puts the member back to draining, so that no later frame overtakes the
// failed one.

// poster posts a frame to a connected member, and arranges a drain or a push if it cannot.
type poster struct {
	deps    deps
	dialect Dialect
	queues  *queueStore
	postLog *postLog
}

// postMarked posts an entry with its mark, to a member that does not acknowledge. The post of a stored message goes
// into the delivery log.
func (po *poster) postMarked(ctx context.Context, m recipient, e *entry) (gateway.Outcome, error) {
	if e.isStored() {
		return po.deps.Trail.Post(ctx, m.Conn, e.message(), m.logEntry(e, trail.Posted))
	}
	return po.deps.Front.Post(ctx, m.Conn, e.message())
}

// reportLostAgain is called for a member that is not online. If its item still names a connection, the handler of the
// disconnect has failed or has yet to run. The group would go on seeing the member as online, so a job takes it
// offline.
func (po *poster) reportLostAgain(ctx context.Context, m recipient) {
	if !m.isOffline() {
		po.deps.Sessions.ReportLost(ctx, m.Member)
	}
}

// replacedOrReportLost is called when a post has found the connection of m gone. The member may have reconnected since
// it was read, and is then not offline at all. In that case the result is true, and the caller tries the new
// connection. Otherwise the connection is reported as lost.
func (po *poster) replacedOrReportLost(ctx context.Context, m recipient) (bool, error) {
	latest, err := po.deps.Members.Get(ctx, m.Group, m.Key)
	if err != nil {
		return false, err
	}
	if latest != nil && latest.Conn != "" && latest.Conn != m.Conn {
		return true, nil
	}
	po.deps.Sessions.ReportLost(ctx, m.Member)
	return false, nil
}

// immediately is the time for a job that is to run without a delay.
var immediately time.Time

// drainAgainAfter is the delay of the job that drainLater sends.
const drainAgainAfter = 5 * time.Second

// drainAgain puts a member back to draining, and sends a job that posts its queue at once.
func (po *poster) drainAgain(ctx context.Context, m recipient) error {
	if err := po.drainLater(ctx, m); err != nil {
		return err
	}
	return po.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: m.Conn}, immediately)
}

// drainLater puts a member back to draining, and sends a delayed job that posts its queue. It is for a frame that is
// not queued yet: an immediate job could find the queue empty, and end the drain before the frame is appended.
func (po *poster) drainLater(ctx context.Context, m recipient) error {
	// The job is sent before the write. If this handler died after the write alone, the member would be draining
	// without a drain. The delay lets the write come first, because the job does nothing for an open member.
	if err := po.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: m.Conn}, po.deps.Now().Add(drainAgainAfter)); err != nil {
		return err
	}
	return po.toDraining(ctx, m)
}

// toDraining puts a member back to draining, so that new frames queue behind those that were not posted. It does
// nothing if the member has left or reconnected since it was read, because each new connection begins with a drain.
func (po *poster) toDraining(ctx context.Context, m recipient) error {
	_, err := po.deps.Table.Write(ctx, m.DrainOp())
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a connection went before it drained again") {
		return fmt.Errorf("failed to put a member back to draining: %w", err)
	}
	return nil
}
