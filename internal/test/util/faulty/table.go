// Package faulty wraps a table so that a test can fail, delay, count or interleave its operations. It imports only the
// contract of a table, so the tests inside any other package can use it.
package faulty

import (
	"context"
	"slices"

	"blindpost/shared/table"
)

// Table passes each operation of another table through a hook.
type Table struct {
	table.Table
	// Around is called in place of each operation, and do performs the operation. A hook that returns an error without
	// calling do refuses it. One that returns an error after do simulates a lost answer. Around may be nil.
	Around func(s Step, do func() error) error
}

// Call names a method of a table.
type Call int

// The methods.
const (
	Get Call = iota
	Query
	Write
	Transact
)

// Step is an operation as a hook sees it.
type Step struct {
	Call Call
	Key  table.Key  // of a Get; of a Query the partition and the prefix
	Ops  []table.Op // of a Write or a Transact
}

// IsRead reports whether the step is a Get or a Query.
func (s Step) IsRead() bool { return s.Call == Get || s.Call == Query }

// Touches reports whether the step reads or writes an item.
func (s Step) Touches(k table.Key) bool {
	return (s.IsRead() && s.Key == k) || slices.ContainsFunc(s.Ops, func(o table.Op) bool { return o.Key == k })
}

func (t *Table) run(s Step, do func() error) error {
	if t.Around == nil {
		return do()
	}
	return t.Around(s, do)
}

// Get implements table.Table.
func (t *Table) Get(ctx context.Context, k table.Key) (it table.Item, err error) {
	err = t.run(Step{Call: Get, Key: k}, func() (err error) {
		it, err = t.Table.Get(ctx, k)
		return err
	})
	return it, err
}

// Query implements table.Table.
func (t *Table) Query(ctx context.Context, q table.Query) (p table.Page, err error) {
	err = t.run(Step{Call: Query, Key: table.Key{Partition: q.Partition, Sort: q.Prefix}}, func() (err error) {
		p, err = t.Table.Query(ctx, q)
		return err
	})
	return p, err
}

// Write implements table.Table.
func (t *Table) Write(ctx context.Context, op table.Op) (old table.Item, err error) {
	err = t.run(Step{Call: Write, Ops: []table.Op{op}}, func() (err error) {
		old, err = t.Table.Write(ctx, op)
		return err
	})
	return old, err
}

// Transact implements table.Table.
func (t *Table) Transact(ctx context.Context, ops []table.Op) error {
	return t.run(Step{Call: Transact, Ops: ops}, func() error { return t.Table.Transact(ctx, ops) })
}
