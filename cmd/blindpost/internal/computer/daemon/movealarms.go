package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

// When `blindpost move` switches to another relay, the alarms at the old one get no more check-ins, and would ring
// falsely. This file cancels them, unless both addresses lead to the same relay.

// cancelTime is the timeout for cancelling one alarm. It outlasts the one-minute window of the relay's rate limit.
const cancelTime = 90 * time.Second

// MovedAlarms names the alarms of a move.
type MovedAlarms struct {
	// Kept are set at the new address, and Missing were set only at the old one.
	Kept, Missing []string
	// Cancelled were cancelled at the old relay. Left may still be set there.
	Cancelled, Left []string
	// Err says why alarms are left. Without any, it says why the old relay has not listed them.
	Err error
}

// alarmMove is the part of a move that concerns alarms. It reaches either relay by giving the state its settings, so
// that one process at a time uses the state. A kill leaves one of the two settings, and the move can be repeated.
type alarmMove struct {
	client   Client
	place    statefile.Place
	from, to statefile.Settings

	old     []string
	listErr error
}

func (m *alarmMove) list(ctx context.Context) (names []string, _ error) {
	all, err := retryUnlessRefused(func(wait time.Duration) ([]ipc.Alarm, error) {
		return m.client.Alarms(ctx, Options{ConnectTimeout: wait})
	})
	if errors.Is(err, ipc.ErrNoAlarms) {
		return nil, nil
	}
	for _, a := range all {
		names = append(names, a.Name)
	}
	return names, err
}

// listOld records the alarms at the old relay. Call it before the settings change.
func (m *alarmMove) listOld(ctx context.Context) {
	if !dial.SameRelay(m.from.Relay, m.to.Relay) {
		m.old, m.listErr = m.list(ctx)
	}
}

// finish cancels the alarms at the old relay, once the new address has answered. It returns an error only if it has
// failed to switch back to the new settings.
func (m *alarmMove) finish(ctx context.Context) (r MovedAlarms, _ error) {
	if len(m.old) == 0 && m.listErr == nil {
		return r, nil
	}
	var err error
	r.Kept, err = m.list(ctx)
	if m.listErr != nil || err != nil {
		r.Left = m.old
		r.Err = errors.Join(m.listErr, err)
		return r, nil
	}
	r.Missing = slices.DeleteFunc(slices.Clone(m.old), func(name string) bool { return slices.Contains(r.Kept, name) })

	// Alarms at both addresses may be those of one relay, or of a relay and its restored backup. Only a change that
	// is made at one address, and looked for at the other, tells these apart.
	probe := "blindpost move " + rand.Text()[:8]
	if len(r.Kept) > 0 {
		in := inbox.CheckIn{Name: probe, Within: inbox.MaxWithin, Text: "A move was interrupted. Cancel this alarm."}
		defer func() { _ = m.client.CancelAlarm(context.WithoutCancel(ctx), probe, Options{Timeout: cancelTime}) }() // its text says what to do
		if _, err := m.client.CheckIn(ctx, in, Options{Timeout: cancelTime}); err != nil {
			r.Left = m.old
			r.Err = fmt.Errorf("failed to check whether it is a different relay: %w", err)
			return r, nil
		}
	}
	r.Left = m.old
	r.Err = m.client.replaceSettings(ctx, m.place, m.from)
	if r.Err != nil {
		return r, nil
	}
	m.cancelOld(ctx, probe, &r)
	return r, m.client.replaceSettings(context.WithoutCancel(ctx), m.place, m.to)
}

// cancelOld cancels the alarms at the old address, unless the probe shows that it leads to the new relay.
func (m *alarmMove) cancelOld(ctx context.Context, probe string, r *MovedAlarms) {
	names, err := m.list(ctx)
	if err != nil {
		r.Err = err
		return
	}
	r.Left = nil
	if slices.Contains(names, probe) {
		return
	}
	for i, name := range names {
		r.Err = m.client.CancelAlarm(ctx, name, Options{Timeout: cancelTime})
		if r.Err != nil {
			r.Left = names[i:]
			return
		}
		r.Cancelled = append(r.Cancelled, name)
	}
}
