package brake

import (
	"context"
	"time"

	"blindpost/internal/aws/flood"
)

// The brake first closes only the routes of the WebSocket API, so that the relay can still close connections and finish
// its queued work. AWS does not confirm that a route's throttle of 0 refuses clients. So the brake goes on counting, and
// if requests leak through, it zeroes the stage's default throttle too.
//
// MessageCount includes the relay's own posts, and no metric tells them from frames. Those posts come soon after the
// routes close, and are few, so the brake leaves out the first minutes and tolerates a small amount.

const (
	// leakGrace is the time from engaging the brake to the first check.
	leakGrace = 5 * time.Minute
	// drainTime lets the throttle apply, and the relay close the connections that have not authenticated.
	drainTime = flood.ThrottleLag + time.Minute
	// leakTolerance is the share of the allowance that later requests may cost in all. It bounds a slow leak too.
	leakTolerance = 0.01
)

// leak is the result of the checks since the brake has engaged. It is stored, or the next sweep would reopen the default.
type leak struct {
	checkedAt time.Time
	found     bool
}

// checkForLeak counts the requests since the routes were closed, if that is due. It goes on until the brake is released,
// because a flood can pause.
func (b *Brake) checkForLeak(ctx context.Context, it *item, now time.Time) error {
	engagedAt := it.countedAt // the day's count stops when the brake engages
	waited := now.Sub(it.leak.checkedAt)
	isDue := waited < 0 || waited >= b.Throttle.Pause(0)
	if it.leak.found || now.Sub(engagedAt) < leakGrace || !isDue {
		return nil
	}
	traffic, err := b.Service.CountWebSocket(ctx, nextMinute(engagedAt.Add(drainTime)), now)
	if err != nil {
		return err
	}
	it.leak = leak{checkedAt: now, found: traffic.USD() > leakTolerance*b.Allowance}
	if it.leak.found {
		b.Log.WarnContext(ctx, "requests go on under the spending brake, so it zeroes the default throttle too",
			"connects", traffic.Connects, "messages", traffic.Messages)
	}
	return b.save(ctx, it)
}
