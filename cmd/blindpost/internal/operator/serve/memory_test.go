package serve

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

func TestLargeStartGivesItsMemoryBack(t *testing.T) {
	t.Setenv("GOGC", "")
	forced := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	restore := collectRarely()
	runtime.KeepAlive(make([]byte, startWorth))
	before := forced()
	restore()
	if forced() == before {
		t.Error("restore after a large allocation forced no garbage collection, want one")
	}
}

// Memory is returned to the system only after a calm sample, one with no garbage collection and little allocation since
// the previous sample, and only if enough has been allocated since it was last returned.
func TestMemoryKeeperWaitsForCalm(t *testing.T) {
	const mb = 1 << 20
	k := memoryKeeper{last: memoryUse{cycles: 3}}
	steps := []struct {
		what string
		use  memoryUse
		want bool
	}{
		{"a burst between two collections: not calm", memoryUse{cycles: 3, allocs: 49 * mb, live: 10 * mb}, false},
		{"a collection has run meanwhile: not calm", memoryUse{cycles: 4, allocs: 50 * mb, live: 10 * mb}, false},
		{"calm, and worth it", memoryUse{cycles: 4, allocs: 51 * mb, live: 10 * mb}, true},
	}
	for _, s := range steps {
		if got := k.observe(s.use); got != s.want {
			t.Errorf("%s: observe = %v, want %v", s.what, got, s.want)
		}
	}
	k.last = memoryUse{cycles: 5, allocs: 51 * mb}
	k.freed = 51 * mb
	for _, s := range []struct {
		what string
		use  memoryUse
		want bool
	}{
		{"too little since the last time", memoryUse{cycles: 5, allocs: 51*mb + mb/2, live: 2 * mb}, false},
		{"a megabyte of a small heap", memoryUse{cycles: 5, allocs: 52 * mb, live: 2 * mb}, true},
		{"a megabyte of a large heap", memoryUse{cycles: 5, allocs: 52 * mb, live: 100 * mb}, false},
	} {
		if got := k.observe(s.use); got != s.want {
			t.Errorf("%s: observe = %v, want %v", s.what, got, s.want)
		}
	}
	k.done(memoryUse{cycles: 6, allocs: 52 * mb})
	looks := 0
	for !k.observe(memoryUse{cycles: 6, allocs: 60 * mb}) {
		looks++
	}
	if looks != memoryGap {
		t.Errorf("observe returned true again after %d samples, want %d", looks, memoryGap)
	}
}

func TestMemoryKeeperLooksRarelyWhileIdle(t *testing.T) {
	var k memoryKeeper
	var use memoryUse
	for range memoryGap + 1 {
		if k.pause() != memoryEvery {
			t.Fatalf("sampling slowed down after %d idle samples, want more than %d", k.idle, memoryGap)
		}
		use.allocs += 1000
		k.observe(use)
	}
	idle := k.pause()
	use.allocs += memoryWorth
	k.observe(use)
	if idle != memoryIdleEvery || k.pause() != memoryEvery {
		t.Errorf("pause = %v while idle and %v after a burst, want %v and %v", idle, k.pause(), memoryIdleEvery, memoryEvery)
	}
}
