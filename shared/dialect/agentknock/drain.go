package agentknock

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// When a device connects, a job sends push_registration, then all messages that wait for
// the device in the order of acceptance, then caught_up, as far as there is room; acks, and
// jobs, go on (see flow). Until then a new request is only stored, and is sent in its turn. The
// core says whether the device is draining or open. What differs from its mailbox is that a
// message can wait for both: a request is posted only to a device that is open, a completion to
// one that was greeted.

// takesMessages reports whether the device's connection gets messages as they come. One
// that was opened by an earlier version has that in attrTakes.
func takesMessages(m *relay.Member) bool { return m.Open() || m.Attr(attrTakes).Num() == m.Epoch }

// greeted reports whether push_registration was posted to the device's connection.
func greeted(m *relay.Member) bool { return m.Attr(attrGreeted).Num() == m.Epoch }

// Drain greets a device and posts the messages that wait for it.
func (d *Dialect) Drain(ctx context.Context, c *relay.Conn) error {
	s, err := sessionOf(c)
	if err != nil {
		return err
	}
	if gone, err := d.greet(ctx, c, s); err != nil || gone {
		return err
	}
	return d.flow(ctx, c, s)
}

// greet posts push_registration to a connection once; the first frame and the job both
// call it. It reports true if the connection is gone. From then on completions and
// receipts are posted to the device; earlier messages are found by the drain, which reads
// after greet has written. The device is held.
func (d *Dialect) greet(ctx context.Context, c *relay.Conn, s *session) (gone bool, err error) {
	if s.Drain.Greeted {
		return false, nil
	}
	m, err := d.device(ctx, s.keys())
	switch {
	case err != nil || m == nil:
		return true, err
	case m.Conn != c.ID:
		return true, d.core.CloseReplacedLate(ctx, c)
	}
	looked := d.core.Now()
	_, err = d.core.Front().Post(ctx, c.ID, pushFrame(pushState(m)).Message(0))
	switch err = d.core.Unopened(err, c.ID, c.At, looked); {
	case errors.Is(err, gateway.ErrGone):
		d.core.ReportLost(ctx, m)
		return true, nil
	case err != nil:
		return false, fmt.Errorf("failed to greet a device: %w", err)
	}
	err = d.changeDevice(ctx, m, relay.MemberChange{Attrs: map[string]table.Value{attrGreeted: table.Number(m.Epoch)}})
	if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a device changed during its greeting") {
		return true, d.core.CloseReplacedLate(ctx, c)
	}
	if err != nil {
		return false, err
	}
	s.Drain.Greeted = true
	return false, d.saveSession(ctx, c, s)
}

const replacedText = "replaced by a newer connection"

func (d *Dialect) saveSession(ctx context.Context, c *relay.Conn, s *session) error {
	if err := s.put(c); err != nil {
		return err
	}
	return d.core.SaveConn(ctx, c)
}

// revocations says of clients that were read whether they are revoked.
type revocations map[string]bool

// skips reports whether nothing of an exchange is to be posted: nothing waits, or its
// client was revoked.
func (d *Dialect) skips(ctx context.Context, h deviceKeys, known revocations, e entry) (bool, error) {
	if !e.waits(d.core.Now()) {
		return true, nil
	}
	revoked, ok := known[e.client]
	if !ok {
		client, err := d.loadClient(ctx, h, e.client)
		if err != nil {
			return false, err
		}
		revoked = client != nil && client.State == stateRevoked
		known[e.client] = revoked
	}
	return revoked, nil
}

func (d *Dialect) anythingWaits(ctx context.Context, h deviceKeys) (bool, error) {
	entries, err := d.entries(ctx, h)
	if err != nil {
		return false, err
	}
	known := make(revocations)
	for _, e := range entries {
		skip, err := d.skips(ctx, h, known, e)
		if err != nil || !skip {
			return !skip, err
		}
	}
	return false, nil
}
