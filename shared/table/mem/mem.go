// Package mem is a table in memory. It implements the contract of package table except durability:
// all items are lost when the process ends. It is for items that are useless after a restart, such
// as the records of open connections, and for tests.
//
// Items are stored encoded, with about 130 bytes of overhead. Expired items are absent at once;
// later writes and [Table.Sweep] free their memory.
package mem

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/btree/v2"

	"blindpost/internal/util/version"
	"blindpost/shared/table"
)

var _ table.Table = (*Table)(nil)

// pageSize is the most bytes that a query reads, including those of expired items, so
// that it holds the lock for a bounded time.
const pageSize = 1 << 20

// Table is a table in memory. Make one with New.
type Table struct {
	// Decoded is an optional cache of decoded items. Set it before the table is used.
	Decoded *table.Decoded

	now func() time.Time

	mu      sync.RWMutex
	items   map[string]string // storage key to encoded item
	order   btree.Set[string] // the keys of items
	scratch []byte
	sweeper sweeper

	versions version.Counters // bumped under mu, so the read after a stamp waits for the change
}

// New returns an empty table that uses now as its clock.
func New(now func() time.Time) *Table {
	return &Table{now: now, items: make(map[string]string)}
}

// Len returns the number of items that take memory, expired ones included.
func (t *Table) Len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.items)
}

// separator is between partition and sort key. As keys have no control characters, it
// occurs in neither and is less than all their characters. So storage keys of a
// partition have the order of the sort keys.
const separator = "\x00"

func storageKey(k table.Key) string { return k.Partition + separator + k.Sort }

// Get implements table.Table.
func (t *Table) Get(ctx context.Context, k table.Key) (table.Item, error) {
	if err := ctx.Err(); err != nil {
		return table.Item{}, err
	}
	if err := k.Validate(); err != nil {
		return table.Item{}, err
	}
	var buf [256]byte
	key := append(append(append(buf[:0], k.Partition...), separator...), k.Sort...)
	t.mu.RLock()
	enc, ok := t.items[string(key)]
	t.mu.RUnlock()
	if !ok {
		return table.Item{}, table.ErrNotFound
	}
	it, err := t.Decoded.Item(k, enc)
	if err != nil {
		return table.Item{}, err
	}
	if !it.Expires.IsZero() && it.Expired(t.now()) {
		return table.Item{}, table.ErrNotFound
	}
	return it, nil
}

var _ version.Source = (*Table)(nil)

// Stamp returns a version stamp that stops being current when the item is written, so the relay can cache the item
// until then. If asked, the table that the caller uses, is not t itself, the stamp is never current.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	return t.versions.Stamp(storageKey(table.Key{Partition: partition, Sort: sort}))
}

// Query implements table.Table.
func (t *Table) Query(ctx context.Context, q table.Query) (table.Page, error) {
	if err := ctx.Err(); err != nil {
		return table.Page{}, err
	}
	if err := q.Validate(); err != nil {
		return table.Page{}, err
	}
	type entry struct{ sort, enc string }
	var found []entry
	var page table.Page
	partition := q.Partition + separator
	now := t.now()
	size := 0

	t.mu.RLock()
	for key := range t.order.Ascend(partition + max(q.Prefix, q.After)) {
		sort, ok := strings.CutPrefix(key, partition)
		if !ok || !strings.HasPrefix(sort, q.Prefix) || (q.Before != "" && sort >= q.Before) {
			break
		}
		if q.After != "" && sort == q.After {
			continue
		}
		if size >= pageSize || (q.Limit > 0 && len(found) == q.Limit) {
			page.More = true
			break
		}
		enc := t.items[key]
		size += len(enc)
		page.Next = sort
		if !table.Expired(enc, now) {
			found = append(found, entry{sort, enc})
		}
	}
	t.mu.RUnlock()

	if !page.More {
		page.Next = ""
	}
	page.Items = make([]table.Item, 0, len(found))
	for _, e := range found {
		it, err := table.DecodeItemString(table.Key{Partition: q.Partition, Sort: e.sort}, e.enc)
		if err != nil {
			return table.Page{}, err
		}
		page.Items = append(page.Items, it)
	}
	return page, nil
}

// Write implements table.Table.
func (t *Table) Write(ctx context.Context, op table.Op) (table.Item, error) {
	if err := ctx.Err(); err != nil {
		return table.Item{}, err
	}
	if err := table.ValidateWrite(op); err != nil {
		return table.Item{}, err
	}
	p := table.Prepare(op)
	key := storageKey(op.Key)

	t.mu.Lock()
	now := t.now()
	old, next, err := t.evaluate(&p, key, now)
	if err == nil {
		t.store(key, next)
		t.sweepSome(now, 1)
	}
	t.mu.Unlock()

	if err != nil || old == "" || table.Expired(old, now) {
		return table.Item{}, err
	}
	return table.DecodeItemString(op.Key, old)
}

// Transact implements table.Table.
func (t *Table) Transact(ctx context.Context, ops []table.Op) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := table.ValidateTransaction(ops); err != nil {
		return err
	}
	prepared := make([]table.Prepared, len(ops))
	keys := make([]string, len(ops))
	for i := range ops {
		prepared[i] = table.Prepare(ops[i])
		keys[i] = storageKey(ops[i].Key)
	}
	encoded := make([]string, len(ops))

	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	// The operations have different keys, so all can be evaluated before the
	// first is stored.
	for i := range prepared {
		_, next, err := t.evaluate(&prepared[i], keys[i], now)
		if err != nil {
			return table.AtOp(err, i)
		}
		encoded[i] = next
	}
	for i := range encoded {
		t.store(keys[i], encoded[i])
	}
	t.sweepSome(now, len(ops))
	return nil
}

// evaluate returns the stored encoding and the one to store, "" for none.
func (t *Table) evaluate(p *table.Prepared, key string, now time.Time) (old, next string, err error) {
	old = t.items[key]
	if p.Action() == table.Check {
		return old, old, table.CheckEncoded(p, old, now)
	}
	enc, err := table.ApplyEncoded(p, old, now, t.scratch)
	if err != nil {
		return "", "", err
	}
	if p.Action() == table.Update && cap(enc) <= maxScratch {
		t.scratch = enc
	}
	return old, string(enc), nil
}

// maxScratch is the largest buffer kept between updates.
const maxScratch = 64 << 10

func (t *Table) store(key, enc string) {
	if enc == "" {
		t.remove(key)
		return
	}
	t.versions.Bump(key)
	before := len(t.items)
	t.items[key] = enc
	if len(t.items) > before {
		t.order.Insert(key)
	}
}

func (t *Table) remove(key string) {
	t.versions.Bump(key)
	before := len(t.items)
	delete(t.items, key)
	if len(t.items) < before {
		t.order.Delete(key)
	}
}

// Scan visits all items, in the order of their keys.
func (t *Table) Scan(ctx context.Context, visit func(table.Item) error) error {
	t.mu.RLock()
	keys := slices.Collect(t.order.All())
	t.mu.RUnlock()
	for _, key := range keys {
		partition, sort, _ := strings.Cut(key, separator)
		it, err := t.Get(ctx, table.Key{Partition: partition, Sort: sort})
		if errors.Is(err, table.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if err := visit(it); err != nil {
			return err
		}
	}
	return nil
}

// Load stores an item as the scan of another table has returned it.
func (t *Table) Load(ctx context.Context, it table.Item) error {
	_, err := t.Write(ctx, table.Op{Action: table.Put, Key: it.Key, Set: it.Attrs, Expires: it.Expires})
	return err
}
