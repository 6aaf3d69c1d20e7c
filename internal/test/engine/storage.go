package engine

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/bolt"
	"blindpost/shared/table/mem"
)

// Store is the kind of table that a schedule runs over.
type Store struct {
	Name string
	// Open opens the table in dir, and returns a function that closes it.
	Open func(dir string, now func() time.Time) (table.Table, func() error, error)
	// Durable says that the table keeps what is in it when it is closed. After a crash of
	// the process it is then closed and opened again; otherwise it stays as it is.
	Durable bool
}

// Mem is a table in memory.
func Mem() Store {
	return Store{
		Name: "mem",
		Open: func(_ string, now func() time.Time) (table.Table, func() error, error) {
			return mem.New(now), func() error { return nil }, nil
		},
	}
}

// Bolt is the database file of the single binary.
func Bolt() Store {
	return Store{
		Name:    "bolt",
		Durable: true,
		Open: func(dir string, now func() time.Time) (table.Table, func() error, error) {
			t, err := bolt.Open(filepath.Join(dir, "sim.db"), bolt.Options{Now: now})
			if err != nil {
				return nil, nil, err
			}
			return t, func() error { return t.Close(context.Background()) }, nil
		},
	}
}

// open sets up the relay's table and front. After a crash it discards the volatile table and
// reopens the durable one.
func (e *Engine) open() bool {
	e.memory = mem.New(e.Now)
	if e.durable == nil || e.store.Durable {
		e.close()
		if err := e.openStore(); err != nil {
			e.Violate("storage", "failed to open the table: %v", err)
			return false
		}
	}
	e.table = table.Table(stepTable{e})
	e.front = stepFront{e}
	if m := e.mutation; m != nil {
		if m.Table != nil {
			e.table = m.Table(e, e.table)
		}
		if m.Front != nil {
			e.front = m.Front(e, e.front)
		}
	}
	return true
}

func (e *Engine) openStore() error {
	if e.dir == "" && e.store.Durable {
		dir, err := os.MkdirTemp("", "blindpost-sim-")
		if err != nil {
			return err
		}
		e.dir = dir
	}
	now := e.Now
	if m := e.mutation; m != nil && m.Behind != 0 {
		now = func() time.Time { return e.Now().Add(-m.Behind) }
	}
	t, closing, err := e.store.Open(e.dir, now)
	if err != nil {
		return err
	}
	e.durable = t
	e.closing = closing
	return nil
}

func (e *Engine) close() {
	if e.closing == nil {
		return
	}
	if err := e.closing(); err != nil {
		e.Violate("storage", "failed to close the table: %v", err)
	}
	e.closing = nil
}

// base returns the table that holds a partition.
func (e *Engine) base(partition string) table.Table {
	if e.isVolatile(partition) {
		return e.memory
	}
	return e.durable
}

// Peek reads an item directly, bypassing the scheduler and mutations. It reports whether the item exists.
func (e *Engine) Peek(k table.Key) (table.Item, bool) {
	it, err := e.base(k.Partition).Get(context.Background(), k)
	if err != nil && !errors.Is(err, table.ErrNotFound) {
		e.Violate("storage", "failed to read %v: %v", k, err)
	}
	return it, err == nil
}

// PeekAll is like Peek for the items of a partition that have a prefix.
func (e *Engine) PeekAll(partition, prefix string) []table.Item {
	items, err := table.QueryAll(context.Background(), e.base(partition), table.Query{Partition: partition, Prefix: prefix})
	if err != nil {
		e.Violate("storage", "failed to read %s: %v", partition, err)
	}
	return items
}

// tableOfTask is the table that the relay is given. It forwards to Engine.table, which a mutation
// may have wrapped.
type tableOfTask struct{ e *Engine }

var _ table.Table = tableOfTask{}

func (t tableOfTask) Get(ctx context.Context, k table.Key) (table.Item, error) {
	return t.e.table.Get(ctx, k)
}

func (t tableOfTask) Query(ctx context.Context, q table.Query) (table.Page, error) {
	return t.e.table.Query(ctx, q)
}

func (t tableOfTask) Write(ctx context.Context, o table.Op) (table.Item, error) {
	return t.e.table.Write(ctx, o)
}

func (t tableOfTask) Transact(ctx context.Context, ops []table.Op) error {
	return t.e.table.Transact(ctx, ops)
}

// stepTable makes every operation wait for the scheduler, and reports writes to the world.
type stepTable struct{ e *Engine }

var _ table.Table = stepTable{}

// background is the context for the underlying table. Only the scheduler may abort an operation.
var background = context.Background()

func (st stepTable) Get(ctx context.Context, k table.Key) (it table.Item, err error) {
	t := taskOf(ctx)
	err = t.step(ctx, op{kind: opRead, name: "get", key: k}, func() error {
		it, err = st.e.base(k.Partition).Get(background, k)
		st.e.watch.Read(t, k, it, err)
		return err
	})
	return it, err
}

func (st stepTable) Query(ctx context.Context, q table.Query) (p table.Page, err error) {
	t := taskOf(ctx)
	o := op{kind: opRead, name: "query", key: table.Key{Partition: q.Partition, Sort: q.Prefix + q.After}}
	err = t.step(ctx, o, func() error {
		p, err = st.e.base(q.Partition).Query(background, q)
		st.e.watch.Queried(t, q)
		return err
	})
	return p, err
}

func (st stepTable) Write(ctx context.Context, o table.Op) (old table.Item, err error) {
	t := taskOf(ctx)
	err = t.step(ctx, op{kind: opWrite, name: "write", ops: []table.Op{o}}, func() error {
		old, err = st.e.base(o.Key.Partition).Write(background, o)
		if err == nil {
			st.e.world.Wrote(t, []table.Op{o})
		}
		return err
	})
	return old, err
}

func (st stepTable) Transact(ctx context.Context, ops []table.Op) (err error) {
	t := taskOf(ctx)
	return t.step(ctx, op{kind: opWrite, name: "transact", ops: ops}, func() error {
		base := st.e.base(ops[0].Key.Partition)
		for _, o := range ops {
			if st.e.base(o.Key.Partition) != base {
				st.e.Violate("storage", "a transaction is over two tables: %v", o.Key)
			}
		}
		err := base.Transact(background, ops)
		if err == nil {
			st.e.world.Wrote(t, ops)
		}
		return err
	})
}
