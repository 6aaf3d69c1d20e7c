package aelos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/memo"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file reads and writes rosters. Each write is on condition of the version that was read, so of two handlers that
// change a roster at once, one fails and starts over.

// The attributes of a stored roster. Existing installations have them in their tables, so the
// meaning of a name must never change.
const (
	rosterVersion = "v" // a new id with every write
	rosterBody    = "r" // the roster as JSON
)

func rosterKey(group string) table.Key { return table.Key{Partition: group, Sort: "roster"} }

// rosterStore reads and writes rosters.
type rosterStore struct {
	*base
	// cache holds decoded rosters, which nobody may change. The version in the table says whether
	// one is current.
	cache memo.Map[*roster]
}

const maxCachedRosters = 4096

// load reads the roster of a group, an empty one if there is none. The caller may change
// it.
func (rs *rosterStore) load(ctx context.Context, group string) (*roster, error) {
	r, err := rs.loadShared(ctx, group)
	if err != nil {
		return nil, err
	}
	return r.clone(), nil
}

// loadShared is like load, but returns a cached roster that the caller must not change. Every
// payload frame uses it. It decodes each version of a roster once, and none that this process has
// written.
func (rs *rosterStore) loadShared(ctx context.Context, group string) (*roster, error) {
	it, found, err := rs.deps.Find(ctx, rosterKey(group), "a roster")
	if err != nil || !found {
		return &roster{group: group}, err
	}
	if r := rs.cache.Get(group); r != nil && r.version == it.Attrs[rosterVersion].Str() {
		return r, nil
	}
	r, err := decodeRoster(group, it)
	if err == nil {
		rs.cache.Put(group, r)
	}
	return r, err
}

func decodeRoster(group string, it table.Item) (*roster, error) {
	r := &roster{}
	if err := json.Unmarshal(it.Attrs[rosterBody].Raw(), r); err != nil {
		return nil, fmt.Errorf("failed to decode a roster: %w", err)
	}
	r.group = group
	r.version = it.Attrs[rosterVersion].Str()
	r.wasEmpty = r.empty()
	return r, nil
}

// store writes a roster, or deletes it if nothing in it is needed any more. It fails with
// table.ErrCondition if the roster has been written since it was read.
func (rs *rosterStore) store(ctx context.Context, r *roster) error {
	op := table.Op{Action: table.Put, Key: rosterKey(r.group), Conds: []table.Cond{r.ifUnchanged()}}
	r.trim(rs.deps.Now())
	if r.empty() {
		rs.cache.Delete(r.group)
	}
	if r.empty() && len(r.Forgotten) == 0 {
		if !r.isStored() {
			return nil
		}
		op.Action = table.Delete
		_, err := rs.deps.Table.Write(ctx, op)
		return err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("failed to encode a roster: %w", err)
	}
	version := rs.deps.NewID() // not a number: a roster may be deleted and created again
	op.Set = table.Attrs{rosterVersion: table.String(version), rosterBody: table.Bytes(body)}
	op.Expires = rs.expiry(r)
	// One transaction writes the roster and schedules its sweep, so that no crash leaves a roster that nobody sweeps.
	if rs.needsFirstSweep(r) {
		err = rs.deps.Table.Transact(ctx, []table.Op{op, core.DueOp(rs.deps.Now().Add(sweepEvery), r.group)})
	} else {
		_, err = rs.deps.Table.Write(ctx, op)
	}
	if err != nil {
		return err
	}
	r.version = version
	r.wasEmpty = r.empty()
	if !r.empty() {
		rs.cache.Put(r.group, r.clone())
	}
	return nil
}

// isStored reports whether the table had an item for r when r was read.
func (r *roster) isStored() bool { return r.version != "" }

// ifUnchanged returns the condition that nobody has written r since it was read.
func (r *roster) ifUnchanged() table.Cond {
	if !r.isStored() {
		return table.IfAbsent()
	}
	return table.IfEqual(rosterVersion, table.String(r.version))
}

// mayMissDisconnects reports whether the front may fail to report the end of a connection. Connection
// records expire only with such a front.
func (rs *rosterStore) mayMissDisconnects() bool { return rs.deps.ConnRecordTTL > 0 }

// expiry returns when the item of r expires, or the zero time for never.
func (rs *rosterStore) expiry(r *roster) time.Time {
	switch {
	case r.empty():
		return r.retentionEnd()
	case rs.mayMissDisconnects():
		return rs.deps.Now().Add(rs.deps.ConnRecordTTL)
	}
	return time.Time{}
}

// needsFirstSweep reports whether r is getting its first connection from a front that may never report
// its end. SweepGroup then finds that end, and schedules the further sweeps.
func (rs *rosterStore) needsFirstSweep(r *roster) bool {
	hadNoConnection := !r.isStored() || r.wasEmpty
	return rs.mayMissDisconnects() && hadNoConnection && !r.empty()
}

// change applies f to the roster of a group and writes it, and retries if another handler wrote
// first. f reports whether it has changed anything. change returns the roster as it is then, and
// whether it was written.
func (rs *rosterStore) change(ctx context.Context, group string, f func(*roster) bool) (*roster, bool, error) {
	for range rs.deps.Retry.Attempts(ctx) {
		r, err := rs.load(ctx, group)
		if err != nil || !f(r) {
			return r, false, err
		}
		err = rs.store(ctx, r)
		if err == nil {
			return r, true, nil
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "aelos: another handler wrote the roster") {
			return nil, false, fmt.Errorf("failed to write a roster: %w", err)
		}
	}
	return nil, false, fmt.Errorf("failed to write a roster: %w", table.ErrBusy)
}
