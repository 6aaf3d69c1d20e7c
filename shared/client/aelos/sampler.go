package aelos

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"blindpost/internal/util/rawjson"
)

// Window is the time between two snapshots (section 7).
const Window = time.Second

const (
	// maxFrame is the largest payload frame (section 2). The relay closes a boat that sends a larger one. As base64 it
	// is within API Gateway's limit for a message, and Line splits it into WebSocket frames that the gateway takes.
	maxFrame = 64 << 10
	// maxSnapshot is the largest plaintext that fits into such a frame.
	maxSnapshot = maxFrame - TaggedHeader - chacha20poly1305.Overhead
	// maxPending bounds the sum of the sizes of a Sampler's samples.
	maxPending = 1 << 20
)

var (
	errTooLarge = fmt.Errorf("the reading must fit into a frame of %d KiB", maxFrame>>10)
	errFull     = fmt.Errorf("the readings that wait for a snapshot must not exceed %d MiB", maxPending>>20)
)

// widestTS is the time whose ts has the most digits. A reading that fits into a snapshot with it fits at any time.
var widestTS = time.UnixMilli(math.MinInt64)

// Sampler turns a boat's readings into one snapshot for each [Window]. Call [Sampler.Add] for each reading, and
// [Sampler.Flush] at the end of each window. The zero value is an empty Sampler; assign it to discard what waits, for
// example when the last viewer has left. A Sampler is not safe for concurrent use.
type Sampler struct {
	// pending has the samples that no snapshot has taken yet, in the order in which their paths first arrived.
	pending []*sample
	byPath  map[string]*sample
	// size is the sum of the sizes of pending.
	size int
}

// sample is the latest reading of one path.
type sample struct {
	// path is the reading's, or under the empty path the name of the value's only member.
	path    string
	reading Reading
	// size is that of a snapshot with only this reading.
	size int
}

// Add keeps a copy of a reading, in place of the one that waits for the same path. Each member of an object under the
// empty path counts as a path, and is sent as an object of its own under the empty path.
//
// Add refuses a value that is not JSON, that can never fit into a frame, or that would make more than 1 MiB wait. The
// path then keeps its earlier value, and the other members of the same object are still added.
func (s *Sampler) Add(r Reading) error {
	err := r.check()
	if err == nil {
		for _, next := range samplesOf(r) {
			err = cmp.Or(s.put(next), err)
		}
	}
	if err != nil {
		return fmt.Errorf("failed to add a reading: %w", err)
	}
	return nil
}

// samplesOf splits a checked reading into one sample for each path. It copies the strings too, because a short one
// could be part of a long line, which would then stay in memory.
func samplesOf(r Reading) []sample {
	value := string(r.Value)
	r.Path = strings.Clone(r.Path)
	r.Source = strings.Clone(r.Source)
	r.Timestamp = strings.Clone(r.Timestamp)
	if r.Path != "" || !isObject(value) {
		r.Value = []byte(value)
		return []sample{newSample(r.Path, r)}
	}
	var all []sample
	for name, v := range rawjson.Members(value) {
		r.Value = fmt.Appendf(nil, "{%s:%s}", quote(name), v)
		all = append(all, newSample(strings.Clone(name), r))
	}
	return all
}

func newSample(path string, r Reading) sample {
	alone := newSnapshotWriter(widestTS)
	alone.add(r, math.MaxInt)
	return sample{path: path, reading: r, size: len(alone.finish())}
}

// put stores a sample. It inherits the place of the one that it replaces. Otherwise a path that changes in every window
// would move to the end each time, and might never be sent while the snapshots are full.
func (s *Sampler) put(next sample) error {
	if next.size > maxSnapshot {
		return errTooLarge
	}
	place := s.byPath[next.path]
	size := s.size + next.size
	if place != nil {
		size -= place.size
	}
	if size > maxPending {
		return errFull
	}
	if place == nil {
		place = s.newPlace(next.path)
	}
	*place = next
	s.size = size
	return nil
}

// newPlace appends an empty sample for a path.
func (s *Sampler) newPlace(path string) *sample {
	if s.byPath == nil {
		s.byPath = map[string]*sample{}
	}
	place := &sample{}
	s.byPath[path] = place
	s.pending = append(s.pending, place)
	return place
}

// Flush closes the window, and returns its snapshot for [Boat.Publish]. now is the boat's clock. The snapshot fits into
// one frame, and what does not fit goes first in the next window. Publish the snapshot of a quiet window too, because it
// tells the viewers that the boat is there.
func (s *Sampler) Flush(now time.Time) []byte {
	w := newSnapshotWriter(now)
	var left []*sample
	for _, next := range s.pending {
		if added := w.add(next.reading, maxSnapshot); !added {
			left = append(left, next)
			continue
		}
		delete(s.byPath, next.path)
		s.size -= next.size
	}
	s.pending = left
	return w.finish()
}

// Len is the number of paths that wait for a snapshot.
func (s *Sampler) Len() int { return len(s.pending) }
