package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

const items = 100

var everything = Options{Moves: func(table.Key) bool { return true }, Progress: func(string, int, int) {}}

func now() time.Time { return time.Unix(1e9, 0) }

func key(i int) table.Key { return table.Key{Partition: fmt.Sprint("p", i%7), Sort: fmt.Sprint(i)} }

func write(t *testing.T, s Store, op table.Op) {
	t.Helper()
	if _, err := s.Write(t.Context(), op); err != nil {
		t.Error(err)
	}
}

func source(t *testing.T) *mem.Table {
	s := mem.New(now)
	for i := range items {
		write(t, s, table.Op{Action: table.Put, Key: key(i), Expires: now().Add(time.Hour),
			Set: table.Attrs{"n": table.Number(int64(i)), "s": table.String(""), "b": table.Bytes([]byte{0, byte(i)})}})
	}
	return s
}

// meddled lets a test change or refuse the write of one item.
type meddled struct {
	Store
	meddle func(*table.Op) error
}

func (m meddled) Write(ctx context.Context, op table.Op) (table.Item, error) {
	if op.Key == key(50) {
		if err := m.meddle(&op); err != nil {
			return table.Item{}, err
		}
	}
	return m.Store.Write(ctx, op)
}

func TestInterruptedCopyGoesOn(t *testing.T) {
	from := source(t)
	to := mem.New(now)
	if _, err := Copy(t.Context(), from, meddled{to, func(*table.Op) error { return table.ErrBusy }}, everything); !errors.Is(err, table.ErrBusy) {
		t.Fatal(err)
	}
	missing := items - to.Len()
	first, err := Copy(t.Context(), from, to, everything)
	if err != nil || first.Items != items || first.Copied != missing {
		t.Fatalf("Copy = %+v, %v, want all items, %d of them copied", first, err, missing)
	}
	for i := range items {
		want, _ := from.Get(t.Context(), key(i))
		if got, err := to.Get(t.Context(), key(i)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	if again, err := Copy(t.Context(), from, to, everything); err != nil || again.Copied != 0 || !bytes.Equal(again.Hash, first.Hash) {
		t.Errorf("second Copy = %+v, %v, want nothing copied and the same hash", again, err)
	}
}

func TestTargetInUseIsLeftAlone(t *testing.T) {
	for name, c := range map[string]struct {
		moved bool
		use   table.Op
	}{
		"deleted after a move":            {true, table.Op{Action: table.Delete, Key: key(3)}},
		"the same key with other content": {false, table.Op{Action: table.Put, Key: key(3)}},
		"another key":                     {false, table.Op{Action: table.Put, Key: key(items)}},
	} {
		from := source(t)
		to := mem.New(now)
		if c.moved {
			if _, err := Copy(t.Context(), from, to, everything); err != nil {
				t.Fatal(err)
			}
		}
		write(t, to, c.use)
		before := to.Len()
		if _, err := Copy(t.Context(), from, to, everything); !errors.Is(err, ErrInUse) || to.Len() != before {
			t.Errorf("%s: %v, and %d items have become %d, want ErrInUse and no change", name, err, before, to.Len())
		}
	}
}

func TestLeftoversOfTheTarget(t *testing.T) {
	o := everything
	o.Leftover = func(k table.Key) bool { return k.Partition == key(3).Partition }
	own := table.Key{Partition: key(3).Partition, Sort: "own"}
	from := source(t)
	to := mem.New(now)
	write(t, to, table.Op{Action: table.Put, Key: own})
	if r, err := Copy(t.Context(), from, to, o); err != nil || r.Items != items || r.Copied != items {
		t.Fatalf("Copy = %+v, %v, want all %d items copied", r, err, items)
	}
	for _, k := range []table.Key{own, key(3)} {
		if _, err := to.Get(t.Context(), k); err != nil {
			t.Errorf("Get(%v) of the target = %v, want the item", k, err)
		}
	}

	// An item that the source has too is compared.
	write(t, to, table.Op{Action: table.Put, Key: key(3)})
	if _, err := Copy(t.Context(), from, to, o); !errors.Is(err, ErrInUse) {
		t.Errorf("Copy after a copied item has changed = %v, want ErrInUse", err)
	}
}

func TestDifferencesAreFound(t *testing.T) {
	for name, fault := range map[string]func(Store, *table.Op){
		"lost":          func(_ Store, op *table.Op) { *op = table.Op{Action: table.Delete, Key: op.Key} },
		"key":           func(_ Store, op *table.Op) { op.Key.Sort += "x" },
		"value":         func(_ Store, op *table.Op) { op.Set["s"] = table.Bytes(nil) },
		"expiry":        func(_ Store, op *table.Op) { op.Expires = time.Time{} },
		"source in use": func(from Store, op *table.Op) { write(t, from, table.Op{Action: table.Delete, Key: op.Key}) },
	} {
		from := source(t)
		to := meddled{mem.New(now), func(op *table.Op) error { fault(from, op); return nil }}
		if _, err := Copy(t.Context(), from, to, everything); !errors.Is(err, ErrChanged) {
			t.Errorf("%s: Copy = %v, want ErrChanged", name, err)
		}
	}
}
