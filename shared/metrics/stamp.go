package metrics

import "blindpost/shared/internal/version"

// Stamp lets the relay keep an item that it has read until the item is written.
func (t *Table) Stamp(partition, sort string) version.Stamp {
	return version.Of(t.under, partition, sort)
}
