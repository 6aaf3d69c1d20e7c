package agentknock

import (
	"context"

	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// A device that is offline when a message arrives for it gets a push, which is a wake. The core
// spaces wakes out, and sends them from a job, so that no provider delays a message.

// States of the push registration.
const (
	pushMissing    = "missing"
	pushRegistered = "registered"
	pushInvalid    = "invalid"
)

func hasPushToken(m *core.Member) bool { return m.Token != "" }

// wake asks for a push, if the device has a push token. After an error the handler has to fail, so that its frame or job
// comes again and asks once more.
func (ob *outbox) wake(ctx context.Context, m *core.Member) error {
	if !hasPushToken(m) {
		return nil
	}
	return ob.deps.Waker.PushPaced(ctx, m)
}

// wakeOffline calls wake if the device is offline.
func (ob *outbox) wakeOffline(ctx context.Context, keys deviceKeys) error {
	m, err := ob.store.loadDevice(ctx, keys)
	if err != nil || m == nil || ob.deps.Members.Online(m) {
		return err
	}
	return ob.wake(ctx, m)
}

// MemberLeft requests a push if unacknowledged messages remain for a device that has disconnected. It
// does not if the device already got a push when this connection stopped answering pings.
func (d *Dialect) MemberLeft(ctx context.Context, m *core.Member) error {
	if d.deps.Waker.PushedWhileSilent(m.Conn) != 0 {
		return nil
	}
	return d.outbox.wakeForWaiting(ctx, m)
}

// wakeForWaiting calls wake if a message waits for the device.
func (ob *outbox) wakeForWaiting(ctx context.Context, m *core.Member) error {
	waits, err := ob.store.hasWaiting(ctx, keysOf(m))
	if err != nil || !waits {
		return err
	}
	return ob.wake(ctx, m)
}

// Push builds the wake for a device. It reports false if no message waits any more.
func (d *Dialect) Push(ctx context.Context, m *core.Member, _ int64) (push.Notification, bool, error) {
	waits, err := d.store.hasWaiting(ctx, keysOf(m))
	if err != nil || !waits {
		return push.Notification{}, false, err
	}
	n, err := push.Hint{App: push.Agentknock}.Wake(push.Platform(m.Platform), m.Token, push.InstallationID)
	n.TTL = d.limits.Load().ExchangeTTL
	return n, err == nil, err
}

// pushState is the state of the push registration. The core deletes a token that the provider has
// rejected permanently.
func pushState(m *core.Member) string {
	switch s := m.Attr(attrPush).Str(); {
	case s == "":
		return pushMissing
	case !hasPushToken(m):
		return pushInvalid
	default:
		return s
	}
}

// Recovered asks again for a push that the previous process may have owed: its jobs were lost in a crash (unclean),
// or it ended while the device was connected. Push later drops the wake if no message waits.
func (d *Dialect) Recovered(ctx context.Context, m *core.Member, unclean bool) (core.Recovered, error) {
	if m.Removed || !hasPushToken(m) || (!unclean && !hasConn(m)) {
		return core.Recovered{}, nil
	}
	const noSeq = 0 // a wake names no message
	return core.Recovered{Woken: true}, d.deps.Waker.PushAfterCrash(ctx, m, noSeq)
}
