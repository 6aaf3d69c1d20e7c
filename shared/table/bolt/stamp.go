package bolt

import (
	"blindpost/internal/version"
	"blindpost/shared/table"
)

var _ version.Source = (*Table)(nil)

// Stamp lets the relay keep an item that it has read until the item is written.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	var buf [256]byte
	return t.cache.stamp(appendStorageKey(buf[:0], table.Key{Partition: partition, Sort: sort}))
}

// stamp is never current for a blocked key: its commit may become visible at any moment.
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
