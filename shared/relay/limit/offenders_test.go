package limit

import (
	"math/rand/v2"
	"testing"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// internal/test/costrun tests whole clients on the four functions.

var noon = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)

// buckets is the record of one member.
type buckets struct {
	*Offenders
	record table.Attrs
}

func newBuckets(messages, control int64) *buckets {
	env := &core.Env{}
	env.SetLimits(core.Limits{MessagesPerMinute: messages, ControlPerMinute: control})
	return &buckets{Offenders: NewOffenders(env, nil), record: table.Attrs{}}
}

// refuse reports whether the refusal has filled its bucket.
func (b *buckets) refuse(rule Rule, arrived time.Time) bool {
	changed, isFull := b.fill(b.record, rule, arrived)
	if changed != nil {
		b.record = changed
	}
	return isFull
}

// The worst backlog: the peer uses both limits to the full for an hour, and every frame is refused.
func TestAPeerWithinItsLimitsFillsNoBucket(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		limits := []int64{1, 10, 60, 61, 600, 1500}
		messages := limits[seed%6]
		control := limits[random.IntN(len(limits))]
		b := newBuckets(messages, control)
		var clockError time.Duration
		for minute := range time.Duration(60) {
			if random.IntN(10) == 0 {
				jumps := []time.Duration{3 * time.Second, 9 * time.Second, 59 * time.Second, time.Hour, 400 * day}
				clockError += jumps[random.IntN(len(jumps))] * time.Duration(1-2*random.IntN(2))
			}
			// All frames of this window come within one span of it.
			span := []time.Duration{time.Second, 20 * time.Second, time.Minute}[random.IntN(3)]
			start := noon.Add(minute*time.Minute + time.Duration(random.IntN(2))*(time.Minute-span) + clockError)
			frames := messages + control
			for i := range frames {
				rule := ControlRate
				if (i+1)*messages/frames > i*messages/frames {
					rule = MessageRate
				}
				jitter := time.Duration(random.Int64N(int64(2 * time.Second)))
				if b.refuse(rule, start.Add(span*time.Duration(i)/time.Duration(frames)+jitter)) {
					t.Fatalf("seed %d: the bucket %q is full in minute %d, with limits of %d and %d", seed, rule, minute, messages, control)
				}
			}
		}
	}
}

func TestHowLongABucketTakesToFill(t *testing.T) {
	const never = 3 * time.Hour
	for _, c := range []struct {
		limit       int64
		rule        Rule
		pause, want time.Duration
	}{
		{60, MessageRate, time.Millisecond, 10 * time.Second},
		{60, MessageRate, 20 * time.Millisecond, 10 * time.Second},
		{60, ControlRate, 20 * time.Millisecond, 10 * time.Second},
		{600, MessageRate, time.Millisecond, 10 * time.Second},
		{60, MessageRate, 500 * time.Millisecond, 5 * time.Minute},
		{60, MessageRate, time.Second, never},
		{60, DailyQuota, 2 * time.Second, 800 * time.Second},
		{60, DailyQuota, 8 * time.Second, never},
	} {
		b := newBuckets(c.limit, c.limit)
		var got time.Duration
		for got < never && !b.refuse(c.rule, noon.Add(got)) {
			got += c.pause
		}
		if (got - c.want).Abs() > 2*time.Second {
			t.Errorf("with a limit of %d, a refusal every %v fills the bucket %q after %v, want %v", c.limit, c.pause, c.rule, got, c.want)
		}
	}
}
