package bolt

import (
	"blindpost/internal/util/version"
	"blindpost/shared/table"
)

var _ version.Source = (*Table)(nil)

// Stamp returns a version stamp that stops being current when the item is written, so the relay can cache the item
// until then. asked is the table that the caller uses. If that is a wrapper that merely embeds t, its reads may
// differ from those of t, so Stamp returns the zero stamp, which is never current.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	var buf [256]byte
	return t.cache.stamp(appendStorageKey(buf[:0], table.Key{Partition: partition, Sort: sort}))
}

// stamp returns the zero stamp for a key that is being committed (blocked), because its new value may become
// visible at any moment.
func (c *cache) stamp(key []byte) version.Stamp {
	if c == nil {
		return version.Stamp{}
	}
	s := c.shard(key)
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.entries[string(key)].blocked {
		return version.Stamp{}
	}
	return c.versions.Stamp(string(key))
}
