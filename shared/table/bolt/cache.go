package bolt

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"blindpost/internal/util/version"
)

// cache holds encoded items that were read with Get, so that reading one again needs no
// transaction of the file: for 400 bytes 0.6 µs instead of 1.3 µs over a hundred items,
// 1.4 µs instead of 3 µs over 100,000.
//
// The cache is always equal to the file: an entry that is not blocked equals what a
// transaction begun now would read. Three steps ensure that:
//
//   - Before the writer commits, it blocks every key that the batch changes. From then
//     on reads of these keys go to the file, where the commit becomes visible for all
//     keys at one moment.
//   - After the commit, and before it answers any caller, it settles the keys: a key
//     gets its new value or is removed.
//   - A reader that missed may insert the value it read from the file only if no key of
//     the shard was blocked since then (generation). Otherwise its value may be older
//     than the commit that was settled meanwhile.
//
// The cache ignores expiry; its reader checks the clock. A nil cache keeps nothing.
type cache struct {
	seed   maphash.Seed
	admit  uint32 // cacheAdmit, except in tests
	shards [cacheShards]cacheShard

	versions version.Counters // a key is bumped under the lock of its shard; see stamp
}

const (
	cacheShards = 64
	// cacheItem is the largest item in the cache, so that a shard holds at least a few
	// hundred.
	cacheItem = 4 << 10
	// cacheOverhead is about the size of an entry without its key and value.
	cacheOverhead = 80
	// cacheAdmit is how many misses of a shard lead to one insertion. Items that are
	// read often still get in soon, and reads of more items than fit do not cost 2 µs
	// each for an entry that is evicted before it is used.
	cacheAdmit = 8
	// cacheWritten is how many items a shard keeps only because they were written last. The next
	// step of a handler, or its job, often reads them.
	cacheWritten = 16
)

type cacheShard struct {
	mu         sync.RWMutex
	entries    map[string]cacheEntry
	generation uint64 // counts blocked keys
	size, max  int    // bytes

	written [cacheWritten]string // the keys of those recently written items, oldest first

	misses atomic.Uint32
}

type cacheEntry struct {
	enc     string // "" for a blocked key that was not cached
	blocked bool
}

// newCache makes a cache of about this many bytes, at least one item a shard.
func newCache(bytes int) *cache {
	c := &cache{seed: maphash.MakeSeed(), admit: cacheAdmit}
	for i := range c.shards {
		c.shards[i].entries = make(map[string]cacheEntry)
		c.shards[i].max = bytes / cacheShards
	}
	return c
}

func (c *cache) shard(key []byte) *cacheShard {
	return &c.shards[maphash.Bytes(c.seed, key)%cacheShards]
}

// ticket is the state of a shard at a cache miss. insert uses it to detect writes since then.
type ticket struct {
	generation uint64
	blocked    bool
}

// get returns an entry, or "" and a ticket.
func (c *cache) get(key []byte) (enc string, t ticket) {
	if c == nil {
		return "", ticket{blocked: true}
	}
	s := c.shard(key)
	s.mu.RLock()
	entry := s.entries[string(key)]
	t = ticket{s.generation, entry.blocked}
	s.mu.RUnlock()
	if entry.blocked {
		return "", t
	}
	return entry.enc, t
}

// insert adds the value that a reader with this ticket has read.
func (c *cache) insert(key, enc []byte, t ticket) {
	if t.blocked || len(enc) > cacheItem {
		return
	}
	s := c.shard(key)
	if s.misses.Add(1)%c.admit != 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.generation != t.generation {
		return
	}
	if _, present := s.entries[string(key)]; present {
		return // another reader was faster
	}
	s.set(string(key), string(enc))
}

// block makes reads of the key go to the file. Blocking a key twice is allowed.
func (c *cache) block(key []byte) {
	if c == nil {
		return
	}
	s := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.generation++
	c.versions.Bump(string(key))
	entry := s.entries[string(key)]
	if !entry.blocked {
		entry.blocked = true
		s.entries[string(key)] = entry
	}
}

// settle unblocks a key and gives it its new value, or removes it if enc is empty. A key that was
// not cached before stays only briefly; see cacheWritten.
func (c *cache) settle(key string, enc []byte) {
	if c == nil {
		return
	}
	s := &c.shards[maphash.String(c.seed, key)%cacheShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.entries[key].enc != ""
	s.remove(key)
	if len(enc) == 0 || len(enc) > cacheItem {
		return
	}
	if !kept {
		if oldest := s.written[0]; !s.entries[oldest].blocked {
			s.remove(oldest)
		}
		copy(s.written[:], s.written[1:])
		s.written[cacheWritten-1] = key
	}
	s.set(key, string(enc))
}

func (s *cacheShard) set(key, enc string) {
	size := len(key) + len(enc) + cacheOverhead
	// The random order of the map chooses which entries are evicted.
	for victim, entry := range s.entries {
		if s.size+size <= s.max {
			break
		}
		if !entry.blocked {
			s.remove(victim)
		}
	}
	if s.size+size > s.max && len(s.entries) > 0 {
		return // all blocked
	}
	s.entries[key] = cacheEntry{enc: enc}
	s.size += size
}

func (s *cacheShard) remove(key string) {
	if entry, present := s.entries[key]; present {
		if entry.enc != "" {
			s.size -= len(key) + len(entry.enc) + cacheOverhead
		}
		delete(s.entries, key)
	}
}
