package metrics

import "blindpost/internal/util/version"

var _ version.Source = (*Table)(nil)

// Stamp returns the wrapped table's version stamp for an item. A stamp stops being current when the item is
// written, so the relay can cache the item until then. asked is the table that the caller uses. If that is a
// wrapper that merely embeds t, its reads may differ from those of t, so Stamp returns the zero stamp, which is
// never current.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	return version.Of(t.under, partition, sort)
}
