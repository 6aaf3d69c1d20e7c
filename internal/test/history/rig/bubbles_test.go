//go:build long

package rig

import (
	"runtime"
	"testing"

	"blindpost/internal/test/history"
	"blindpost/internal/test/reach"
)

// TestBubbles runs random plans of actions and faults against the standalone relay and the Lambda functions,
// and checks what the peers observed. Each plan runs on fake time, in a testing/synctest bubble.
func TestBubbles(t *testing.T) {
	if *bubbles == 0 {
		t.Fatal("-bubbles is required: run make histories")
	}
	t.Parallel()
	reach.Count(t, "histories", func() uint64 {
		all := plans(t, *bubbles, history.Memory, history.Cloud)
		checkAll(t, all, runtime.GOMAXPROCS(0), func(t *testing.T, p history.Plan) *history.History {
			return inBubble(t, p, noMutation)
		})
		return uint64(len(all))
	})
}
