package admission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/relay/core"
)

// PendingKey is the key of the item in which Lambda lists the refused requests.
var PendingKey = Key("asking")

// The item is bounded in size and in writes: one per id and hour, and a few a minute for all ids.
// Both limits are read off the list itself, so a request that was withdrawn no longer counts.
const (
	maxStored       = 50
	writesPerMinute = 5
	storedTTL       = 7 * 24 * time.Hour
)

var errTooOften = errors.New("too many new requests")

// storedRequests is the pendingList of Lambda.
type storedRequests struct {
	env    *core.Env
	recent *recentRequests
}

func (s storedRequests) list(ctx context.Context) ([]Request, error) {
	it, _, err := s.env.Find(ctx, PendingKey, "the pending requests")
	if err != nil {
		return nil, err
	}
	return decode(it.Attrs[attrPending].Str())
}

func decode(text string) (all []Request, _ error) {
	if err := json.Unmarshal([]byte(text), &all); err != nil && text != "" {
		return nil, fmt.Errorf("decode the pending requests: %w", err)
	}
	return all, nil
}

func (s storedRequests) change(ctx context.Context, f func([]Request) ([]Request, error)) error {
	return s.env.Rewrite(ctx, PendingKey, attrPending, s.env.Now().Add(storedTTL), func(old string) (string, error) {
		all, err := decode(old)
		if err == nil {
			all, err = f(all)
		}
		if err != nil || all == nil {
			return old, err
		}
		text, err := json.Marshal(all)
		return string(text), err
	})
}

// add moves a refused request to the head of the stored list, unless that would exceed a limit on writes.
func (s storedRequests) add(ctx context.Context, id, from string) {
	now := s.env.Now().UTC().Truncate(time.Second)
	within := func(x Request, d time.Duration) bool { return now.Sub(x.Last).Abs() < d } // clocks differ
	err := s.change(ctx, func(all []Request) ([]Request, error) {
		x := Request{ID: id, First: now}
		i := slices.IndexFunc(all, func(x Request) bool { return x.ID == id })
		switch {
		case i >= 0 && within(all[i], reportEvery):
			return all, nil
		case len(all) >= writesPerMinute && within(all[writesPerMinute-1], rate.Length):
			return nil, errTooOften
		case i >= 0:
			x = all[i]
			all = slices.Delete(all, i, i+1)
		}
		x.From = from
		x.Last = now
		x.Times++
		return append([]Request{x}, all[:min(len(all), maxStored-1)]...), nil
	})
	if err != nil {
		s.recent.forget(id) // so that its next refusal tries again
	}
	if err != nil && !errors.Is(err, errTooOften) {
		s.env.Log.WarnContext(ctx, "failed to record a pending admission request", "error", err)
	}
}

func (s storedRequests) remove(ctx context.Context, id string) error {
	s.recent.forget(id)
	return s.change(ctx, func(all []Request) ([]Request, error) {
		return slices.DeleteFunc(all, func(x Request) bool { return x.ID == id }), nil
	})
}
