package metrics

import "blindpost/internal/version"

var _ version.Source = (*Table)(nil)

// Stamp lets the relay keep an item that it has read until the item is written.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	return version.Of(t.under, partition, sort)
}
