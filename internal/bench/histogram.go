package bench

import (
	"math/bits"
	"time"
)

// A histogram counts durations in log-linear buckets. A bucket is 1,024 ns wide or at most 1/32 of its
// value, so the error is about 3 %. It needs under 4 KB and does not allocate while measuring.
type histogram struct {
	counts [histogramBuckets]uint32
	n      uint64
	most   time.Duration
}

const (
	histogramUnit    = 10 // bits: 1,024 ns
	histogramSteps   = 5  // bits: 32 buckets for each doubling
	histogramMax     = 1<<26 - 1
	histogramBuckets = (26-histogramSteps)<<histogramSteps + 1<<histogramSteps
)

// bucketOf returns the index of d's bucket. It clamps d to the range from 0 to about 69 s.
func bucketOf(d time.Duration) int {
	v := min(uint64(max(d, 0))>>histogramUnit, histogramMax)
	e := max(bits.Len64(v)-histogramSteps-1, 0)
	return e<<histogramSteps + int(v>>e)
}

// bucketEnd is the first duration above a bucket.
func bucketEnd(i int) time.Duration {
	e := max(i>>histogramSteps-1, 0)
	v := i - e<<histogramSteps
	return time.Duration(v+1) << (e + histogramUnit)
}

func (h *histogram) add(d time.Duration) {
	h.counts[bucketOf(d)]++
	h.n++
	h.most = max(h.most, d)
}

func (h *histogram) merge(o *histogram) {
	for i, n := range o.counts {
		h.counts[i] += n
	}
	h.n += o.n
	h.most = max(h.most, o.most)
}

// quantile is a duration that the share q of what was counted does not exceed,
// 0 if nothing was counted. It errs upwards, by the width of a bucket at most.
func (h *histogram) quantile(q float64) time.Duration {
	if h.n == 0 {
		return 0
	}
	want := uint64(q * float64(h.n))
	if float64(want) < q*float64(h.n) {
		want++
	}
	want = min(max(want, 1), h.n)
	var seen uint64
	for i, n := range h.counts {
		seen += uint64(n)
		if seen >= want {
			return min(bucketEnd(i), h.most)
		}
	}
	return h.most
}
