package bolt

import "testing"

func TestGatherYieldsOnlyWhileTheQueueGrows(t *testing.T) {
	for name, c := range map[string]struct {
		lengths []int // of the queue, before the first yield and after each
		yields  int
	}{
		"empty":      {[]int{0}, 0},
		"steady":     {[]int{3, 3}, 1},
		"grows once": {[]int{3, 9, 9}, 2},
		"full":       {[]int{3, maxBatchWrites}, 1},
		"endless":    {[]int{1, 2, 3, 4, 5, 6, 7, 8}, gatherTurns},
	} {
		yields := 0
		gather(func() int { return c.lengths[yields] }, func() { yields++ })
		if yields != c.yields {
			t.Errorf("%s: %d yields, want %d", name, yields, c.yields)
		}
	}
}
