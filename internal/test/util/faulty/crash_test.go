package faulty

import (
	"errors"
	"testing"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The tests that crash a handler at each write would pass without testing anything if no write failed.
func TestCrashFailsTheNthWriteAndAllLaterOnes(t *testing.T) {
	for takesEffect, wantItems := range map[bool]int{false: 1, true: 2} {
		var crash Crash
		tbl := &Table{Table: mem.New(time.Now), Around: crash.Around}
		put := func(sort string) error {
			return tbl.Transact(t.Context(), []table.Op{{Action: table.Put, Key: table.Key{Partition: "p", Sort: sort}}})
		}
		crash.At(2, takesEffect)
		if first, second, third := put("1"), put("2"), put("3"); first != nil || !errors.Is(second, ErrDied) || !errors.Is(third, ErrDied) {
			t.Errorf("three writes = %v, %v, %v; want only the first to succeed", first, second, third)
		}
		if items, err := table.QueryAll(t.Context(), tbl, table.Query{Partition: "p"}); err != nil || len(items) != wantItems {
			t.Errorf("with takesEffect %t, QueryAll = %d items, %v; want %d", takesEffect, len(items), err, wantItems)
		}
		if died, err := crash.Restart(), put("4"); !died || err != nil {
			t.Errorf("Restart = %t, and the next write = %v; want true and nil", died, err)
		}
	}
}
