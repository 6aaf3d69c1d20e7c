package sweepwatch

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

var (
	errDenied = errors.New("denied")
	noon      = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)
)

func succeed() error { return nil }
func fail() error    { return errDenied }

func want(t *testing.T, items table.Table, count int64, cause string) {
	t.Helper()
	if got, err := Read(t.Context(), items); err != nil || got.Count != count || got.Cause != cause {
		t.Errorf("got %+v (%v), want %d failures because of %q", got, err, count, cause)
	}
}

func TestFailuresAreCountedAcrossProcesses(t *testing.T) {
	items := mem.New(time.Now)
	var one, other, healthy Watch
	healthy.Run(t.Context(), items, noon, succeed)
	want(t, items, 0, "")
	for _, w := range []*Watch{&one, &other, &one} {
		if err := w.Run(t.Context(), items, noon, fail); !errors.Is(err, errDenied) {
			t.Errorf("Run = %v, want %v", err, errDenied)
		}
	}
	want(t, items, 3, "denied")
	healthy.Run(t.Context(), items, noon, succeed)
	want(t, items, 0, "")
}

func TestKilledSweepsAreCounted(t *testing.T) {
	items := mem.New(time.Now)
	die := func() error {
		runtime.Goexit()
		return nil
	}
	for range 3 {
		var process sync.WaitGroup
		process.Go(func() { new(Watch).Run(t.Context(), items, noon, die) })
		process.Wait()
	}
	want(t, items, 3, errUnfinished.Error())
}

type unreadable struct{ table.Table }

func (unreadable) Get(context.Context, table.Key) (table.Item, error) { return table.Item{}, errDenied }

func TestSweeperThatMayNotReadStillCounts(t *testing.T) {
	items := mem.New(time.Now)
	var w Watch
	for range 3 {
		w.Run(t.Context(), unreadable{items}, noon, fail)
	}
	want(t, items, 3, "denied")
}
