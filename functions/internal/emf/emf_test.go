package emf

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/stackspec"
	"blindpost/shared/push"
	"blindpost/shared/relay"
)

func TestFlush(t *testing.T) {
	var c Counters
	c.Message(relay.ClassStored, relay.QueueFull)
	c.Message(relay.ClassLive, relay.PeerOffline)
	c.Dropped(relay.ClassStored, "expired", 3)
	c.Confirmed(0)
	c.Pushed(push.Notification{Token: "secret"}, push.ErrTokenGone)
	const line = `{"MessagesDropped":5,"PushesTokenGone":1,"_aws":{"Timestamp":1700000000000,"CloudWatchMetrics":[{"Namespace":"Blindpost/Home",` +
		`"Dimensions":[[]],"Metrics":[{"Name":"MessagesDropped","Unit":"Count"},{"Name":"PushesTokenGone","Unit":"Count"}]}]}}` + "\n"
	for _, want := range []string{line, ""} {
		var out strings.Builder
		if err := c.Flush(&out, "Blindpost/Home", time.Unix(1_700_000_000, 0)); err != nil || out.String() != want {
			t.Errorf("Flush wrote %q (%v), want %q", &out, err, want)
		}
	}
}

func TestEachOutcomeOfAPushHasItsMetric(t *testing.T) {
	outcomes := []error{nil, push.ErrTokenGone, push.ErrNotConfigured}
	for cause := push.Unavailable; cause.String() != "unknown"; cause++ {
		outcomes = append(outcomes, &push.Failure{Cause: cause})
	}
	var c Counters
	for _, err := range outcomes {
		c.Pushed(push.Notification{}, err)
	}
	if len(c.counts) != len(outcomes) || len(c.counts) != len(stackspec.PushMetrics) {
		t.Errorf("%d outcomes were counted as %v, want one for each of %v", len(outcomes), c.counts, stackspec.PushMetrics)
	}
}
