package wake

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// liveness tells whether a member that is connected still answers, for peers that do not acknowledge. A phone whose
// network has vanished seems connected until its front gives up on it, and would get no push for that long.
// pongLiveness implements it for one process, and activityLiveness for Lambda.
type liveness interface {
	// isResponsive reports false if the pong or the activity that would confirm a frame is overdue.
	isResponsive(ctx context.Context, m *core.Member) (bool, error)
	// silentJob handles core.JobSilent.
	silentJob(ctx context.Context, b silentBody, attempt int) error
	// watch and seqPushedWhileSilent implement Waker.WatchAnswer and Waker.PushedWhileSilent.
	watch(ctx context.Context, m *core.Member, seq int64)
	seqPushedWhileSilent(id gateway.Conn) int64
	// pushed is called after a job's push has succeeded. isDuplicate reports whether this or another job has already
	// pushed for the same unconfirmed frame.
	pushed(ctx context.Context, m *core.Member, b PushBody)
	isDuplicate(m *core.Member, b PushBody) bool
}

// WatchAnswer is called after a stored frame was posted by a front that will confirm it. A member
// that then leaves a ping unanswered for Limits.Silence gets one push, and stays connected.
func (w *Waker) WatchAnswer(ctx context.Context, m *core.Member, seq int64) {
	w.liveness.watch(ctx, m, seq)
}

// PushedWhileSilent returns the seq of the frame for which WatchAnswer has caused a push. It returns 0 if there was
// none, if WatchAnswer was called again since, and always on Lambda.
func (w *Waker) PushedWhileSilent(id gateway.Conn) int64 { return w.liveness.seqPushedWhileSilent(id) }

// Reachable reports whether a member is connected and answers, and so needs no push. It asks the front too, because
// a Disconnect may come late or never. A member that acknowledges counts as answering unless an acknowledgement is
// overdue and still missing.
func (w *Waker) Reachable(ctx context.Context, m *core.Member) (bool, error) {
	if !w.members.Online(m) {
		return false, nil
	}
	if _, err := w.env.Front.Stat(ctx, m.Conn); errors.Is(err, gateway.ErrGone) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if !m.Acknowledges() {
		return w.liveness.isResponsive(ctx, m)
	}
	confirmer := w.protocols.Of(m.Group).Confirmer
	if confirmer == nil || m.AckOverdue() == 0 {
		return true, nil
	}
	unacked, err := confirmer.Unacknowledged(ctx, m, m.AckOverdue())
	return !unacked, err
}
