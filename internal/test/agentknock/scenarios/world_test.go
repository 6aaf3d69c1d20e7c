package scenarios

import (
	"testing"

	"blindpost/internal/test/bubble"
	"blindpost/shared/standalone"
)

// world is a whole relay in a testing/synctest bubble, with a fake clock and an in-memory network. The
// other files add helpers for Agentknock peers.
type world struct{ *bubble.World }

// inBubble runs scenario on a new world, whose configuration is modified by change.
func inBubble(t *testing.T, scenario func(t *testing.T, w *world), change ...func(*standalone.Config)) {
	t.Helper()
	bubble.In(t, func(t *testing.T, w *bubble.World) { scenario(t, &world{w}) }, change...)
}
