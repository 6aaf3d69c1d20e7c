// Package move copies all items from one table into another, while nobody uses either. It leaves
// the source as it is. It keeps the key and a hash of each item in memory.
package move

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"blindpost/shared/table"
)

// Store is a table that can visit all of its items. Both stores of a move need the same clock, and
// it must be frozen. Otherwise items expire between the copy and the comparison.
type Store interface {
	table.Table
	Scan(ctx context.Context, visit func(table.Item) error) error
}

// Options say how to move. Moves and Progress are required.
type Options struct {
	// Moves says whether an item takes part. The others are ignored on both sides.
	Moves func(table.Key) bool
	// Progress is called for each item of each step, one call at a time. total is 0 if it is unknown.
	Progress func(step string, done, total int)
	// Leftover, if set, says whether an item is one that an unused target may have. Such an item is copied like any
	// other, but one that only the target has stays there, and is not compared.
	Leftover func(table.Key) bool
	// Describe, if set, words the target's own items for [ErrInUse].
	Describe func([]table.Key) string
}

// Result is what both tables hold after a move.
type Result struct {
	Items  int
	Copied int    // by this run
	Hash   []byte // SHA-256 over the sorted hashes of all items
}

// Errors that an operator can act on.
var (
	ErrEmpty   = errors.New("the source is empty")
	ErrInUse   = errors.New("nothing was written, because the target has data of its own")
	ErrChanged = errors.New("source and target differ after the copy: stop whatever uses them, and run this again, if necessary with an empty target")
)

// doneKey marks a target to which a move was completed. An item that the target lacks afterwards
// was deleted on purpose, such as a revoked client, so no later run may copy it again.
var doneKey = table.Key{Partition: "process", Sort: "moved"}

// doneHash is its only attribute: the hash of what was copied.
const doneHash = "hash"

// writers is how many items are written at a time.
const writers = 32

// sums are the hashes of the items of a table.
type sums map[table.Key][sha256.Size]byte

// Copy copies what the target lacks, then reads both tables again and compares them. The target
// has to be empty but for leftovers, or hold a part of the source from an interrupted run.
func Copy(ctx context.Context, from, to Store, o Options) (Result, error) {
	want, err := o.read(ctx, from, "reading the source", 0)
	if err != nil {
		return Result{}, err
	}
	if len(want) == 0 {
		return Result{}, ErrEmpty
	}
	onTarget := o.withoutLeftovers(want)
	have, err := onTarget.read(ctx, to, "reading the target", 0)
	if err != nil {
		return Result{}, err
	}
	if err := o.mayFill(ctx, to, want, have); err != nil {
		return Result{}, err
	}
	r := Result{Items: len(want), Copied: len(want) - len(have), Hash: want.hash()}
	if err := o.fill(ctx, from, to, have, r.Copied); err != nil {
		return Result{}, fmt.Errorf("the copy is not complete, and resumes when you run this again: %w", err)
	}
	if err := errors.Join(onTarget.verify(ctx, to, "target", r), o.verify(ctx, from, "source", r)); err != nil {
		return Result{}, err
	}
	_, err = to.Write(ctx, table.Op{Action: table.Put, Key: doneKey, Set: table.Attrs{doneHash: table.Bytes(r.Hash)}})
	return r, err
}

// withoutLeftovers returns options that also ignore the leftovers which the source lacks.
func (o Options) withoutLeftovers(source sums) Options {
	if o.Leftover == nil {
		return o
	}
	narrowed := o
	narrowed.Moves = func(k table.Key) bool {
		_, inSource := source[k]
		return o.Moves(k) && (inSource || !o.Leftover(k))
	}
	return narrowed
}

// mayFill returns ErrInUse unless every item of the target (have) equals one of the source (want). It also refuses
// to add items to the target of a completed move.
func (o Options) mayFill(ctx context.Context, to Store, want, have sums) error {
	var foreign []table.Key
	for k, sum := range have {
		if want[k] != sum {
			foreign = append(foreign, k)
		}
	}
	if foreign != nil {
		found := ""
		if o.Describe != nil {
			found = ". They hold " + o.Describe(foreign)
		}
		return fmt.Errorf("%w: %d of its %d items do not match the source%s", ErrInUse, len(foreign), len(have), found)
	}
	_, err := to.Get(ctx, doneKey)
	switch {
	case errors.Is(err, table.ErrNotFound):
		return nil
	case err == nil && len(have) < len(want):
		return fmt.Errorf("%w: an earlier move was complete, and one side has changed since", ErrInUse)
	}
	return err
}

func (o Options) scan(ctx context.Context, s Store, visit func(table.Item)) error {
	return s.Scan(ctx, func(it table.Item) error {
		if it.Key != doneKey && o.Moves(it.Key) {
			visit(it)
		}
		return ctx.Err()
	})
}

func (o Options) read(ctx context.Context, s Store, step string, total int) (sums, error) {
	all := sums{}
	err := o.scan(ctx, s, func(it table.Item) {
		key := []byte(it.Key.Partition + "\x00" + it.Key.Sort + "\x00") // keys have no control characters
		all[it.Key] = sha256.Sum256(table.AppendItem(key, it.Attrs, it.Expires))
		o.Progress(step, len(all), total)
	})
	return all, err
}

func (o Options) fill(ctx context.Context, from, to Store, have sums, total int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(writers)
	var mu sync.Mutex
	done := 0
	err := o.scan(ctx, from, func(it table.Item) {
		if _, there := have[it.Key]; there {
			return
		}
		g.Go(func() error {
			op := table.Op{Action: table.Put, Key: it.Key, Set: it.Attrs, Expires: it.Expires, Conds: []table.Cond{table.IfAbsent()}}
			if _, err := to.Write(ctx, op); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			done++
			o.Progress("copying", done, total)
			return nil
		})
	})
	if failed := g.Wait(); failed != nil {
		return failed // it has ended the scan too
	}
	return err
}

func (o Options) verify(ctx context.Context, s Store, side string, r Result) error {
	got, err := o.read(ctx, s, "checking the "+side, r.Items)
	if err != nil {
		return err
	}
	if hash := got.hash(); !bytes.Equal(hash, r.Hash) {
		return fmt.Errorf("%w (the %s has %d items and the hash %.8x, not %d and %.8x)", ErrChanged, side, len(got), hash, r.Items, r.Hash)
	}
	return nil
}

func (s sums) hash() []byte {
	h := sha256.New()
	for _, sum := range slices.SortedFunc(maps.Values(s), func(a, b [sha256.Size]byte) int { return bytes.Compare(a[:], b[:]) }) {
		h.Write(sum[:])
	}
	return h.Sum(nil)
}
