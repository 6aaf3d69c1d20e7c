package admin

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/internal/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// locator is a dialect that keeps its groups in items of its own.
type locator interface {
	Locate(id string) (key table.Key, complete bool)
}

// keyOf returns the key of the item that stands for a group, if the id is complete.
func keyOf(d core.Operated, id string) (key table.Key, complete bool) {
	if l, ok := d.(locator); ok {
		return l.Locate(id)
	}
	return core.GroupItem(id, "root"), settings.IsID(id)
}

// lookUp reads a group by its key, because a search scans the whole table on AWS. It finds nothing if the id is
// incomplete, or has no group.
func (a *Admin) lookUp(ctx context.Context, id string) (found []match, complete bool, _ error) {
	d, ok := a.relay().Protocols.Operated(id)
	if !ok {
		return nil, false, nil
	}
	key, complete := keyOf(d, id)
	if !complete {
		return nil, false, nil
	}
	it, err := a.relay().Table.Get(ctx, key)
	if errors.Is(err, table.ErrNotFound) {
		return nil, true, nil
	}
	if err != nil {
		return nil, true, fmt.Errorf("failed to read a group: %w", err)
	}
	group, ok := d.GroupOf(it)
	if !ok {
		return nil, false, nil
	}
	label, err := a.relay().Admission.Label(ctx, group)
	return []match{{id: group, label: label, whole: true, d: d}}, true, err
}

// isLabel reports whether an admitted id has this label.
func isLabel(admitted map[string]Admitted, label string) bool {
	for _, x := range admitted {
		if x.Label == label {
			return true
		}
	}
	return false
}
