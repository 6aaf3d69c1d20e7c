package relay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/rate"
)

// Many processes share one item with the newcomers that a door has refused. Ids cost a stranger
// nothing, so the item is bounded in its size and in its writes: one for each id and hour, and a few
// a minute for all ids.

// AskingKey is the key of that item.
var AskingKey = doorKey("asking")

const (
	maxKeptAsking   = 50
	askingPerMinute = 5
	askingTTL       = 7 * day
)

// errCrowd says that the item was written too often in the last minute.
var errCrowd = errors.New("too many newcomers")

// Asking lists the last newcomers that a door has refused, the last in front. A single process
// remembers them until it stops.
func (r *Relay) Asking(ctx context.Context) ([]Asking, error) {
	if !r.distributed {
		return r.asking.all(), nil
	}
	it, _, err := r.Find(ctx, AskingKey, "the list of newcomers")
	if err != nil {
		return nil, err
	}
	return decodeAsking(it.Attrs[attrAsking].Str())
}

func decodeAsking(text string) (all []Asking, _ error) {
	if err := json.Unmarshal([]byte(text), &all); err != nil && text != "" {
		return nil, fmt.Errorf("failed to decode the list of newcomers: %w", err)
	}
	return all, nil
}

func (r *Relay) changeAsking(ctx context.Context, change func([]Asking) ([]Asking, error)) error {
	return r.rewrite(ctx, AskingKey, attrAsking, r.now().Add(askingTTL), func(old string) (string, error) {
		all, err := decodeAsking(old)
		if err == nil {
			all, err = change(all)
		}
		if err != nil || all == nil {
			return old, err
		}
		text, err := json.Marshal(all)
		return string(text), err
	})
}

// keepAsking puts a newcomer into the item. If that fails, its next refusal tries again.
func (r *Relay) keepAsking(ctx context.Context, id, from string) {
	now := r.now().UTC().Truncate(time.Second)
	within := func(x Asking, d time.Duration) bool { return now.Sub(x.Last).Abs() < d } // clocks differ
	err := r.changeAsking(ctx, func(all []Asking) ([]Asking, error) {
		x := Asking{ID: id, First: now}
		i := slices.IndexFunc(all, func(x Asking) bool { return x.ID == id })
		switch {
		case i >= 0 && within(all[i], askAgain):
			return all, nil
		case len(all) >= askingPerMinute && within(all[askingPerMinute-1], rate.Length):
			return nil, errCrowd
		case i >= 0:
			x = all[i]
			all = slices.Delete(all, i, i+1)
		}
		x.From, x.Last, x.Times = from, now, x.Times+1
		return append([]Asking{x}, all[:min(len(all), maxKeptAsking-1)]...), nil
	})
	if err != nil {
		r.asking.forget(id)
	}
	if err != nil && !errors.Is(err, errCrowd) {
		r.log.WarnContext(ctx, "failed to list a newcomer", "error", err)
	}
}

// forgetAsking takes an id off the list.
func (r *Relay) forgetAsking(ctx context.Context, id string) error {
	r.asking.forget(id)
	if !r.distributed {
		return nil
	}
	return r.changeAsking(ctx, func(all []Asking) ([]Asking, error) {
		return slices.DeleteFunc(all, func(x Asking) bool { return x.ID == id }), nil
	})
}
