package scenarios

import (
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/standalone"
)

// world extends bubble.World with helpers for Skald peers.
type world struct{ *bubble.World }

// inBubble runs a scenario against a new relay with fake time. change adjusts the relay's configuration.
func inBubble(t *testing.T, scenario func(t *testing.T, w *world), change ...func(*standalone.Config)) {
	t.Helper()
	bubble.In(t, func(t *testing.T, w *bubble.World) { scenario(t, &world{w}) }, change...)
}

// shortDay stands for a day in scenarios that wait for weeks, because the relay sweeps in each simulated minute. It is
// still far longer than the intervals of sweeps and heartbeats.
const shortDay = 2 * time.Hour

// inShortDays is inBubble with messages and namespaces that live for 7 short days. TestSection6_MessageTTL,
// TestSection11_NothingIsLeft and TestCrash_NamespaceStillExpires have the real lifetimes.
func inShortDays(t *testing.T, scenario func(t *testing.T, w *world), change ...func(*standalone.Config)) {
	t.Helper()
	shorten := func(c *standalone.Config) {
		c.Limits.Relay.MessageTTL = 7 * shortDay
		c.Limits.Skald.NamespaceTTL = 7 * shortDay
		c.Limits.Skald.PairedNamespaceTTL = 7 * shortDay
	}
	inBubble(t, scenario, append(change, shorten)...)
}
