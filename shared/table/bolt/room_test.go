package bolt

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"blindpost/shared/table"
)

func large(i int, size int) table.Op {
	return table.Op{
		Action: table.Put, Key: table.Key{Partition: fmt.Sprintf("p%d", i%7), Sort: fmt.Sprint(i)},
		Set: table.Attrs{"v": table.Bytes(make([]byte, size))},
	}
}

// The file never exceeds MaxBytes, even with concurrent writers. A write that does not fit returns
// ErrFull and changes nothing. Deletions still work, and make room.
func TestCeilingIsExact(t *testing.T) {
	const ceiling = 24<<20 + 4096
	path := filepath.Join(t.TempDir(), "table.db")
	tbl := openWith(t, path, Options{MaxBytes: ceiling})
	stored := map[int]int{}
	var mu sync.Mutex
	var writers sync.WaitGroup
	refused := 0
	for w := range 8 {
		writers.Go(func() {
			for i := range 120 {
				n := w*1000 + i
				size := []int{200, 60 << 10, 3000, 100 << 10}[i%4]
				_, err := tbl.Write(t.Context(), large(n, size))
				mu.Lock()
				switch {
				case err == nil:
					stored[n] = size
				case errors.Is(err, table.ErrFull):
					refused++
				default:
					t.Errorf("Write = %v, want nil or ErrFull", err)
				}
				mu.Unlock()
			}
		})
	}
	writers.Wait()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	used, most := tbl.Room()
	if info.Size() > ceiling || used > ceiling || used < ceiling/2 || most >= ceiling {
		t.Errorf("the file has %d bytes, %d in use, of %d, want it at least half full and within the limit", info.Size(), used, ceiling)
	}
	if refused == 0 || len(stored) == 0 {
		t.Fatalf("%d were refused, %d stored, want some of each", refused, len(stored))
	}
	for i, size := range stored {
		it, err := tbl.Get(t.Context(), large(i, size).Key)
		if err != nil || len(it.Attrs["v"].Raw()) != size {
			t.Fatalf("Get of item %d did not return its %d bytes: %v", i, size, err)
		}
	}
	for i := range stored {
		op := large(i, 0)
		if _, err := tbl.Write(t.Context(), table.Op{Action: table.Delete, Key: op.Key}); err != nil {
			t.Fatalf("Delete in a full file = %v, want nil", err)
		}
	}
	if now, _ := tbl.Room(); now > used/4 {
		t.Errorf("Room reports %d bytes in use after deleting everything, want at most a quarter of the earlier use", now)
	}
	// After running out of space, the table refuses some large writes without trying them, so retry.
	for i := range 3 * refusals {
		if _, err := tbl.Write(t.Context(), large(i, 60<<10)); err == nil {
			break
		} else if i > 2*refusals {
			t.Fatalf("Write after deleting everything = %v, want nil", err)
		}
	}
	closeTable(t, tbl)
}

// The sizes reported to Account match the partitions' contents, also after reopening the file.
func TestAccount(t *testing.T) {
	path := filepath.Join(t.TempDir(), "table.db")
	held := map[string]int64{}
	o := Options{MaxBytes: 64 << 20, Account: func(partition string, delta int64) {
		held[partition] += delta
		if held[partition] == 0 {
			delete(held, partition)
		}
	}}
	tbl := openWith(t, path, o)
	for i := range 50 {
		if _, err := tbl.Write(t.Context(), large(i, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 { // shrink, grow or delete existing items
		op := large(i, []int{10, 2000}[i%2])
		if i%5 == 0 {
			op = table.Op{Action: table.Delete, Key: op.Key}
		}
		if _, err := tbl.Write(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := tbl.Write(t.Context(), table.Op{Action: table.Put, Key: large(1, 0).Key, Conds: []table.Cond{table.IfAbsent()}}); !errors.Is(err, table.ErrCondition) {
		t.Fatalf("a condition that fails: Write = %v, want ErrCondition", err)
	}
	closeTable(t, tbl)
	before := held
	held = map[string]int64{}
	tbl = openWith(t, path, o)
	defer closeTable(t, tbl)
	if len(before) != 7 || fmt.Sprint(before) != fmt.Sprint(held) {
		t.Errorf("Account got %v, and %v after reopening, want the same 7 partitions", before, held)
	}
}

// On a 32-bit system the size limit is lowered to 1 GiB, because the whole file must fit into the address space.
func TestCeilingFitsTheAddresses(t *testing.T) {
	for _, tt := range []struct {
		bits          int
		ceiling, want int64
	}{
		{32, 0, 1 << 30},
		{32, 16 << 20, 16 << 20},
		{32, 4<<30 + 4096, 1 << 30},
		{64, 0, 0},
		{64, 64 << 30, 64 << 30},
	} {
		if got := mappable(tt.ceiling, tt.bits); got != tt.want {
			t.Errorf("with %d bits a ceiling of %d becomes %d, want %d", tt.bits, tt.ceiling, got, tt.want)
		}
	}
}
