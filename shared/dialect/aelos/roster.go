package aelos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/memo"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// roster is the authoritative state of a boat and its viewers. It is stored as one item. It records
// who is connected and what each peer has been told, so that any handler can post the missing updates
// ("settle" the roster). The boat knows each viewer by a tag, a random four-byte id.
type roster struct {
	Boat    *boat    `json:"b,omitempty"`
	Viewers []viewer `json:"v,omitempty"`
	// Told are the tags that the boat was told of, over any connection, and not yet told
	// to forget.
	Told []tag `json:"t,omitempty"`
	// Forgotten are the tags of viewers that have left. Each new connection of the boat is told to
	// forget them, in case the earlier notice was lost.
	Forgotten forgottenTags `json:"f,omitempty"`
	// Replaced are connections of the boat that a newer one has replaced and that are
	// still to be closed.
	Replaced []gateway.Conn `json:"x,omitempty"`
	// Silent are the connections of viewers that were evicted for not answering a ping, and that are
	// still to be closed.
	Silent []gateway.Conn `json:"y,omitempty"`
	// Lease is set while a handler has the exclusive right to post updates; see settle.go.
	Lease *lease `json:"l,omitempty"`
	// Org is the id of the organisation; see orgForQuota.
	Org string `json:"o,omitempty"`

	group    string
	version  string // of the item as it was read; "" if there was none
	wasEmpty bool   // that item had no connections
}

// clone returns a deep copy.
func (r *roster) clone() *roster {
	c := *r
	if r.Boat != nil {
		b := *r.Boat
		c.Boat = &b
	}
	if r.Lease != nil {
		l := *r.Lease
		l.Tags = slices.Clone(l.Tags)
		l.Viewers = slices.Clone(l.Viewers)
		c.Lease = &l
	}
	c.Viewers = slices.Clone(r.Viewers)
	c.Told = slices.Clone(r.Told)
	c.Forgotten = slices.Clone(r.Forgotten)
	c.Replaced = slices.Clone(r.Replaced)
	c.Silent = slices.Clone(r.Silent)
	return &c
}

// boat is the connection of the boat.
type boat struct {
	Conn  gateway.Conn `json:"c"`
	Proto int          `json:"p"`
	At    int64        `json:"a"` // when it connected, in milliseconds
	// Welcome and Listed say that the welcome was posted, and after it the list of
	// viewers.
	Welcome bool `json:"w,omitempty"`
	Listed  bool `json:"l,omitempty"`
}

// viewer is one connection of a viewer.
type viewer struct {
	Tag   tag          `json:"t"`
	Conn  gateway.Conn `json:"c"`
	Proto int          `json:"p"`
	Sub   string       `json:"u,omitempty"` // the user, see subOf
	Said  said         `json:"s,omitempty"`
	// Asked is the roster version at which the viewer was probed. Any frame from the viewer clears
	// it; see seats.go.
	Asked string `json:"k,omitempty"`
	// NotBefore is the earliest time of a retry after a failed post, in milliseconds.
	NotBefore int64 `json:"n,omitempty"`
}

// said is what a viewer was told last about the boat.
type said int8

const (
	saidNothing said = iota // not even welcome
	saidOffline
	saidOnline
	// saidUncertain: the viewer has its welcome, but its last boat-status is unknown, or was about
	// an earlier connection of the boat.
	saidUncertain
)

// markUncertain notes that it is not known what a viewer was told last. It does nothing,
// and reports false, for a viewer without its welcome.
func (v *viewer) markUncertain() bool {
	if v.Said == saidNothing {
		return false
	}
	v.Said = saidUncertain
	return true
}

// status is what viewers are to be told.
func (r *roster) status() said {
	if r.Boat != nil {
		return saidOnline
	}
	return saidOffline
}

// empty reports whether no connection is left.
func (r *roster) empty() bool {
	return r.Boat == nil && len(r.Viewers)+len(r.Replaced)+len(r.Silent) == 0
}

func (r *roster) byConn(c gateway.Conn) *viewer {
	for i := range r.Viewers {
		if r.Viewers[i].Conn == c {
			return &r.Viewers[i]
		}
	}
	return nil
}

func (r *roster) byTag(t tag) *viewer {
	for i := range r.Viewers {
		if r.Viewers[i].Tag == t {
			return &r.Viewers[i]
		}
	}
	return nil
}

// remove removes a connection of the boat or of a viewer, and reports whether it was in the roster.
func (r *roster) remove(c gateway.Conn) bool {
	changed := false
	if r.Boat != nil && r.Boat.Conn == c {
		r.Boat = nil
		changed = true
	}
	size := func() int { return len(r.Viewers) + len(r.Replaced) + len(r.Silent) }
	n := size()
	is := func(x gateway.Conn) bool { return x == c }
	r.Viewers = slices.DeleteFunc(r.Viewers, func(v viewer) bool { return v.Conn == c })
	r.Replaced = slices.DeleteFunc(r.Replaced, is)
	r.Silent = slices.DeleteFunc(r.Silent, is)
	return changed || size() != n
}

// tagAvailable reports whether t may be assigned: no viewer has it, and the boat cannot still remember it.
func (r *roster) tagAvailable(t tag) bool {
	return r.byTag(t) == nil && !slices.Contains(r.Told, t) && !r.Forgotten.has(t)
}

// viewersOf counts the viewers of one user.
func (r *roster) viewersOf(sub string) (n int64) {
	for i := range r.Viewers {
		if r.Viewers[i].Sub == sub {
			n++
		}
	}
	return n
}

func (r *roster) conns() []gateway.Conn {
	all := slices.Concat(r.Replaced, r.Silent)
	if r.Boat != nil {
		all = append(all, r.Boat.Conn)
	}
	for i := range r.Viewers {
		all = append(all, r.Viewers[i].Conn)
	}
	return all
}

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

// The attributes of a stored roster. Existing installations have them in their tables, so the
// meaning of a name must never change.
const (
	rosterVersion = "v" // a new id with every write
	rosterBody    = "r" // the roster as JSON
)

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

// store writes a roster on condition that it has not been written since it was read;
// otherwise the error is table.ErrCondition.
func (rs *rosterStore) store(ctx context.Context, r *roster) error {
	op := table.Op{Action: table.Put, Key: rosterKey(r.group), Conds: []table.Cond{table.IfAbsent()}}
	if r.version != "" {
		op.Conds = []table.Cond{table.IfEqual(rosterVersion, table.String(r.version))}
	}
	r.trim(rs.deps.Now())
	if r.empty() {
		rs.cache.Delete(r.group)
	}
	if r.empty() && len(r.Forgotten) == 0 {
		if r.version == "" {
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
	ttl := rs.deps.ConnRecordTTL
	switch {
	case r.empty():
		op.Expires = r.retentionEnd()
	case ttl > 0:
		op.Expires = rs.deps.Now().Add(ttl)
	}
	if ttl > 0 && !r.empty() && (r.version == "" || r.wasEmpty) {
		// The front may fail to report the end of a connection, so schedule a sweep.
		err = rs.deps.Table.Transact(ctx, []table.Op{op, core.DueOp(rs.deps.Now().Add(sweepEvery), r.group)})
	} else {
		_, err = rs.deps.Table.Write(ctx, op)
	}
	if err == nil {
		r.version = version
		r.wasEmpty = r.empty()
		if !r.empty() {
			rs.cache.Put(r.group, r.clone())
		}
	}
	return err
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

// leave takes a connection out of the roster, if it is there, and tells the others.
func (st *settler) leave(ctx context.Context, group string, c gateway.Conn) error {
	r, err := st.rosters.loadShared(ctx, group)
	if err != nil {
		return err
	}
	if slices.Contains(r.conns(), c) {
		if err := st.settleLater(ctx, group, st.deps.Now().Add(settleAfter)); err != nil {
			return err
		}
		if _, _, err := st.rosters.change(ctx, group, func(r *roster) bool { return r.remove(c) }); err != nil {
			return err
		}
	}
	return st.settleOthers(ctx, group)
}

// sweepEvery is how often the sweeper looks for lost connections.
const sweepEvery = 10 * time.Minute

// SweepGroup removes the peers whose connections have ended without being reported.
func (d *Dialect) SweepGroup(ctx context.Context, group string) (time.Time, error) {
	if err := d.settler.prune(ctx, group); err != nil {
		return time.Time{}, err
	}
	if err := d.settler.settle(ctx, group); err != nil {
		return time.Time{}, err
	}
	// Write the roster again, so that it does not expire before its connections end.
	r, _, err := d.rosters.change(ctx, group, func(r *roster) bool { return !r.empty() })
	if err != nil || r.empty() {
		return time.Time{}, err
	}
	return d.deps.Now().Add(sweepEvery), nil
}

// prune removes all peers whose connections the front reports as gone.
func (st *settler) prune(ctx context.Context, group string) error {
	r, err := st.rosters.loadShared(ctx, group)
	if err != nil {
		return err
	}
	for _, c := range r.conns() {
		if _, err := st.deps.Front.Stat(ctx, c); !errors.Is(err, gateway.ErrGone) {
			continue // alive, or we cannot tell
		}
		if err := st.removeLost(ctx, group, c); err != nil {
			return err
		}
	}
	return nil
}

// removeLost removes a peer whose connection the front reports as gone.
func (st *settler) removeLost(ctx context.Context, group string, c gateway.Conn) error {
	st.deps.Runtime.EndLost(ctx, c)
	return st.leave(ctx, group, c)
}
