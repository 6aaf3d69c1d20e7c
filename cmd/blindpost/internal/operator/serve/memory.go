package serve

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// A relay is mostly idle while it holds thousands of connections. After a burst, garbage and grown stacks stay
// allocated until the next garbage collection, which an idle process puts off for minutes. keepMemoryLow therefore
// samples the heap every memoryEvery, and returns memory to the system as soon as the burst is over.

const (
	memoryEvery = time.Second
	// memoryIdleEvery is the sampling interval after more than memoryGap samples in a row with under memoryIdle new
	// bytes.
	memoryIdleEvery = 20 * time.Second
	memoryIdle      = 128 << 10
	// memoryGap is the least number of samples between two times that memory is given back.
	memoryGap = 10
	// Memory is returned only after at least memoryWorth bytes, and at least 1/memoryWorthPart of the live heap, have
	// been allocated since the last time.
	memoryWorth     = 1 << 20
	memoryWorthPart = 8
)

// stopHeapSamples ends the sampling for heap profiles. Its tables grow to more than a megabyte,
// also where nobody can ask for a profile.
var stopHeapSamples = sync.OnceFunc(func() { runtime.MemProfileRate = 0 })

// startPercent is GOGC during startup, which decodes every stored member and keeps few. With a million namespaces,
// memory peaks at about 150 MB. GOGC=300 would need a third more.
const startPercent = 200

// starting keeps the relays of one process from restoring each other's setting.
var starting sync.Mutex

// startWorth is how much a start must have allocated, in bytes, for a collection at its end.
const startWorth = 32 << 20

// collectRarely raises GOGC to speed up startup, unless the operator has set it. restore resets it and frees the
// garbage at once, because all clients reconnect after a start, and keepMemoryLow would wait for that burst to end.
func collectRarely() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	starting.Lock()
	before := debug.SetGCPercent(startPercent)
	allocs := readMemoryUse().allocs
	return func() {
		defer starting.Unlock()
		debug.SetGCPercent(before)
		if readMemoryUse().allocs-allocs >= startWorth {
			debug.FreeOSMemory()
		}
	}
}

// memoryUse is one reading of the runtime's counters.
type memoryUse struct {
	cycles uint64 // garbage collections so far
	allocs uint64 // bytes allocated so far
	live   uint64 // bytes that the last collection has left
}

func readMemoryUse() memoryUse {
	samples := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	return memoryUse{
		cycles: samples[0].Value.Uint64(),
		allocs: samples[1].Value.Uint64(),
		live:   samples[2].Value.Uint64(),
	}
}

// memoryKeeper decides when to give memory back. It is calm when a whole interval
// has passed without a garbage collection, and with little new garbage: in the middle of a
// burst the memory would be taken again at once.
type memoryKeeper struct {
	last  memoryUse // at the last sample
	freed uint64    // allocs when memory was last given back
	rest  int       // samples left before memory may be given back again
	idle  int       // samples in a row that found the relay idle
}

// observe records the next sample, and reports whether memory should be released now.
func (k *memoryKeeper) observe(use memoryUse) bool {
	worth := max(memoryWorth, use.live/memoryWorthPart)
	calm := use.cycles == k.last.cycles && use.allocs-k.last.allocs < worth
	k.idle++
	if use.allocs-k.last.allocs >= memoryIdle {
		k.idle = 0
	}
	k.last = use
	if k.rest > 0 {
		k.rest--
		return false
	}
	return calm && use.allocs-k.freed >= worth
}

// pause is the time until the next sample.
func (k *memoryKeeper) pause() time.Duration {
	if k.idle > memoryGap {
		return memoryIdleEvery
	}
	return memoryEvery
}

// done notes that memory was given back.
func (k *memoryKeeper) done(use memoryUse) {
	k.last = use
	k.freed = use.allocs
	k.rest = memoryGap
}

// keepMemoryLow gives memory back in moments of calm until ctx ends. It calls release for what
// lies outside the heap.
func keepMemoryLow(ctx context.Context, release func()) {
	runtime.GC() // frees the start's ballast, which would let the first connections scatter over a larger heap
	var k memoryKeeper
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(k.pause()):
		}
		if k.observe(readMemoryUse()) {
			release()
			// Twice: a pooled buffer outlives one collection, and each halves a
			// stack that is too large.
			runtime.GC()
			debug.FreeOSMemory()
			k.done(readMemoryUse())
		}
	}
}
