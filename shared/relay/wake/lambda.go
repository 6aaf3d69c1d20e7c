package wake

import (
	"context"
	"errors"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// activityLiveness implements liveness on Lambda. API Gateway does not report pongs, so the protocol's
// [core.Confirmer] takes later activity on a connection as evidence that the peer is there. The Confirmer does the
// checking, and this type only passes the jobs and questions on to it.
type activityLiveness struct {
	env       *core.Env
	protocols *core.Protocols
	conns     *core.Conns
}

// ScheduleActivityCheck schedules a job that checks whether the peer has been active since frames were posted to
// c. waited is the pause before that check, from which the next pause is computed.
func (w *Waker) ScheduleActivityCheck(ctx context.Context, c *core.Conn, at time.Time, waited time.Duration) error {
	return w.jobs.Send(ctx, silentBody{Group: c.Group, Member: c.Member, Conn: c.ID, Waited: waited}, at)
}

func (s activityLiveness) silentJob(ctx context.Context, b silentBody, _ int) error {
	c, unlock, err := s.conns.Lock(ctx, b.Conn)
	if err != nil {
		return err
	}
	defer unlock()
	if c == nil || c.Left() {
		return nil
	}
	if k := s.protocols.Of(c.Group).Confirmer; k != nil {
		return k.CheckActivity(ctx, c, b.Waited)
	}
	return nil
}

func (s activityLiveness) isResponsive(ctx context.Context, m *core.Member) (bool, error) {
	c, err := s.conns.Load(ctx, m.Conn)
	if c == nil {
		return true, err // without a record, no post is known to be overdue
	}
	k := s.protocols.Of(c.Group).Confirmer
	return k == nil || !k.Awaits(c) || !k.Silent(c), nil
}

// pushed records the frame of a push that PushForUnconfirmed has requested. Both the check for activity and the end
// of the connection may request one for the same frame, and isDuplicate then stops the second. If the write fails,
// the phone may ring twice.
func (s activityLiveness) pushed(ctx context.Context, m *core.Member, b PushBody) {
	if !b.isForUnconfirmed() {
		return
	}
	_, err := s.env.Table.Write(ctx, m.WriteOp(table.Attrs{core.AttrPushedUnconfirmed: table.Number(b.Seq)}, m.IfMailboxID()))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member went during its push") {
		s.env.Log.WarnContext(ctx, "failed to record a push", "error", err)
	}
}

func (activityLiveness) isDuplicate(m *core.Member, b PushBody) bool {
	return b.isForUnconfirmed() && m.PushedUnconfirmed() == b.Seq
}

// These two have nothing to do, because the message store schedules its checks itself, with ScheduleActivityCheck.

func (activityLiveness) watch(context.Context, *core.Member, int64) {}
func (activityLiveness) seqPushedWhileSilent(gateway.Conn) int64    { return 0 }
