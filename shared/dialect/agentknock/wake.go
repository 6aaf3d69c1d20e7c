package agentknock

import (
	"context"

	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// A device that is offline when a message arrives for it gets a push, which is a wake. The
// core keeps wakes apart, and sends them from a job, so that no provider delays a message.

// States of the push registration.
const (
	pushMissing    = "missing"
	pushRegistered = "registered"
	pushInvalid    = "invalid"
)

// wake asks for a push. A failure is only logged: the message that the push is for is
// stored.
func (d *Dialect) wake(ctx context.Context, m *relay.Member) error {
	if m.Token == "" {
		return nil
	}
	if err := d.core.WakeInTurn(ctx, m); err != nil {
		d.core.Log().WarnContext(ctx, "failed to ask for a push", "error", err)
	}
	return nil
}

// wakeOffline is wake for a device that is offline.
func (d *Dialect) wakeOffline(ctx context.Context, h deviceKeys) error {
	m, err := d.device(ctx, h)
	if err != nil || m == nil || d.core.Online(m) {
		return err
	}
	return d.wake(ctx, m)
}

// MemberLeft asks for a push if messages wait for a device that has left: those that were
// posted to it may not have arrived, and its drain may not have been complete. A device that was
// woken because its connection was silent knows already.
func (d *Dialect) MemberLeft(ctx context.Context, m *relay.Member) error {
	if d.core.WokenInSilence(m.Conn) != 0 {
		return nil
	}
	return d.wakeForWaiting(ctx, m)
}

func (d *Dialect) wakeForWaiting(ctx context.Context, m *relay.Member) error {
	waits, err := d.anythingWaits(ctx, deviceKeys{deviceOf(m.Group), m.Generation})
	if err != nil || !waits {
		return err
	}
	return d.wake(ctx, m)
}

// Push makes the push, if messages wait.
func (d *Dialect) Push(ctx context.Context, m *relay.Member, _ int64) (push.Notification, bool, error) {
	waits, err := d.anythingWaits(ctx, deviceKeys{deviceOf(m.Group), m.Generation})
	if err != nil || !waits {
		return push.Notification{}, false, err
	}
	n, err := push.Hint{App: push.Agentknock}.Wake(push.Platform(m.Platform), m.Token, push.InstallationID)
	n.TTL = d.lim().ExchangeTTL
	return n, err == nil, err
}

// setPush registers a push address. An offline device is woken for what waits: the wake for that
// had no address, or an old one. The device is held, so that no message comes in between.
func (d *Dialect) setPush(ctx context.Context, m *relay.Member, fid string) error {
	h := deviceKeys{deviceOf(m.Group), m.Generation}
	release, err := d.hold(ctx, h)
	if err != nil {
		return err
	}
	defer release()
	err = d.change(ctx, m, relay.MemberChange{
		Token: &fid, TokenAt: d.core.Now(), Platform: new(int64(push.Android)),
		Attrs: map[string]table.Value{attrPush: table.String(pushRegistered)},
	})
	if err != nil {
		return err
	}
	if m, err = d.device(ctx, h); err != nil || m == nil || d.core.Online(m) {
		return err
	}
	return d.wakeForWaiting(ctx, m)
}

// pushState is the state of the push registration. The core takes away a token that the
// provider refuses for good.
func pushState(m *relay.Member) string {
	switch s := m.Attr(attrPush).Str(); {
	case s == "":
		return pushMissing
	case m.Token == "":
		return pushInvalid
	default:
		return s
	}
}

// changeDevice changes the dialect's part of a device, on condition that the device is as
// it was read.
func (d *Dialect) changeDevice(ctx context.Context, m *relay.Member, ch relay.MemberChange) error {
	_, err := d.core.Table().Write(ctx, relay.UpdateOp(m.Group, m.Key, ch, m.IfUnchanged()...))
	return err
}

// Recovered asks for a push after the process before has crashed: the jobs in its memory
// are lost.
func (d *Dialect) Recovered(ctx context.Context, m *relay.Member, unclean bool) (relay.Recovered, error) {
	if m.Removed || m.Token == "" || !unclean && m.Conn == "" {
		return relay.Recovered{}, nil
	}
	return relay.Recovered{Woken: true}, d.core.WakeAgain(ctx, m, 0)
}
