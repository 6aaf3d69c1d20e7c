package table

import (
	"context"
	"errors"
)

// Many is a Table that can read several items concurrently.
type Many interface {
	// GetMany returns one item for each key, in the same order. A missing item is the zero Item (nil Attrs).
	GetMany(ctx context.Context, keys ...Key) ([]Item, error)
}

// GetMany reads several items, concurrently if t implements Many.
func GetMany(ctx context.Context, t Table, keys ...Key) ([]Item, error) {
	if m, ok := t.(Many); ok {
		return m.GetMany(ctx, keys...)
	}
	items := make([]Item, len(keys))
	for i, k := range keys {
		it, err := t.Get(ctx, k)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
		items[i] = it
	}
	return items, nil
}
