//go:build judges

package rig

import (
	"runtime"
	"testing"

	"blindpost/shared/proof/history"
	"blindpost/shared/proof/reach"
)

func TestBubbles(t *testing.T) {
	if *bubbles == 0 {
		t.Fatal("nothing to judge: make histories gives the arguments")
	}
	t.Parallel()
	reach.Count(t, "histories", func() uint64 {
		all := plans(t, *bubbles, history.Memory, history.Cloud)
		judgeAll(t, all, runtime.GOMAXPROCS(0), func(t *testing.T, p history.Plan) *history.History {
			return inBubble(t, p, nothing)
		})
		return uint64(len(all))
	})
}
