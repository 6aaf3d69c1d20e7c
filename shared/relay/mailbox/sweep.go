package mailbox

import (
	"context"
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/core"
)

// maxHandlingTime is after how long no handler works on a frame or a drain any more, and none comes
// again. A clock that is wrong costs a frame that comes twice, or another look.
const maxHandlingTime = 5 * time.Minute

// FindUnposted implements [core.Finder]. Two kinds of handlers that have died leave such work
// behind: one that has stored a frame and has not posted it, while its sender has reconnected, so
// that the redelivered frame is dropped; and one that has drained a queue and found its connection
// gone, which it was not.
func (b *Mailbox) FindUnposted(ctx context.Context, found *core.Member) error {
	m := recipient{found}
	if m.Open() && !m.unconfirmed() {
		return nil
	}
	c, err := b.core.Conns.Load(ctx, m.Conn)
	if err != nil || c == nil {
		return err
	}
	old := b.core.Now().Add(-maxHandlingTime)
	if !m.Open() {
		if c.Drain.Paused != 0 || c.At.After(old) || lastPost(c).After(old) {
			return nil // somebody drains it, or its peer goes on
		}
		return b.core.Jobs.ScheduleDrain(ctx, c, time.Time{})
	}
	entries, err := b.queues.readAll(ctx, m.Lane)
	if err != nil {
		return err
	}
	recorded := postRecordsOf(c).marks()
	for _, e := range entries {
		if e.conn == "" && e.seq > c.Drain.Posted && e.written.Before(old) && sometimes.True(!slices.Contains(recorded, e.mark()), "mailbox: the sweeper finds an unposted frame") {
			return b.poster.drainAgain(ctx, m)
		}
	}
	return nil
}
