package standalone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"blindpost/shared/table"
)

func TestHealthAsksTheDiskOnlyNowAndThen(t *testing.T) {
	var h health
	probes := 0
	broken := errors.New("no space left")
	var answer error
	probe := func(context.Context, int) error { probes++; return answer }
	start := time.Unix(1_000_000, 0)
	at := func(after time.Duration) error { return h.check(t.Context(), start.Add(after), 0, probe) }

	if err := at(0); err != nil || probes != 1 {
		t.Fatalf("first check = %v after %d probes, want nil after 1", err, probes)
	}
	answer = broken
	if err := at(healthCacheTTL - time.Second); err != nil || probes != 1 {
		t.Errorf("soon after: %v after %d probes, want the last answer", err, probes)
	}
	if err := at(healthCacheTTL); !errors.Is(err, broken) || probes != 2 {
		t.Errorf("later: %v after %d probes, want a new one that fails", err, probes)
	}
	answer = nil
	if err := at(2 * healthCacheTTL); err != nil {
		t.Errorf("check after the disk has recovered = %v, want nil", err)
	}
}

func TestHealthWritesAMessageOnlyAtFirstAndAfterAFailedCommit(t *testing.T) {
	var h health
	var sizes []int
	full := errors.New("no space left")
	now := time.Unix(1_000_000, 0)
	for i, step := range []struct {
		after    time.Duration
		failures int64
		disk     error
		want     []int
	}{
		{0, 0, full, []int{messageSize}}, // the disk may have been full before the start
		{healthCacheTTL, 0, nil, []int{messageSize}},
		{healthCacheTTL, 0, nil, []int{0}},
		{0, 1, full, []int{messageSize}}, // the good answer is not reused
		{0, 9, full, nil},                // the bad one is, however many commits fail
		{healthCacheTTL, 9, nil, []int{messageSize}},
		{0, 9, nil, nil},
		{healthCacheTTL, 9, nil, []int{0}},
	} {
		sizes = nil
		now = now.Add(step.after)
		err := h.check(t.Context(), now, step.failures, func(_ context.Context, size int) error {
			sizes = append(sizes, size)
			return step.disk
		})
		if !errors.Is(err, step.disk) || !slices.Equal(sizes, step.want) {
			t.Errorf("check %d = %v after probes of %v bytes, want %v after %v", i, err, sizes, step.disk, step.want)
		}
	}
}

// bbolt reports some errors of the operating system only as text, so only a probe tells them from a job's own failure.
func TestStorageFailureIsRecognisedByItsErrorOrByAProbe(t *testing.T) {
	n, err := Open(Config{DataDir: t.TempDir(), Limits: DefaultLimits()})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Shutdown(t.Context(), 0)
	onlyText := errors.New("file resize error: no space left on device")
	for err, want := range map[error]bool{
		fmt.Errorf("failed to write: %w", syscall.ENOSPC): true,
		fmt.Errorf("failed to write: %w", table.ErrFull):  true,
		onlyText: false,
	} {
		if got := n.isStorageFailure(t.Context(), err); got != want {
			t.Errorf("isStorageFailure(%q) with a working database = %t, want %t", err, got, want)
		}
	}
	if err := n.bolt.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.health.mu.Lock()
	n.health.at = time.Time{} // forgets the probe that has succeeded
	n.health.mu.Unlock()
	if !n.isStorageFailure(t.Context(), onlyText) {
		t.Errorf("isStorageFailure(%q) with a database that takes no writes = false, want true", onlyText)
	}
}
