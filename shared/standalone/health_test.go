package standalone

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestHealthAsksTheDiskOnlyNowAndThen(t *testing.T) {
	var h health
	probes := 0
	broken := errors.New("no space left")
	var answer error
	probe := func(context.Context) error { probes++; return answer }
	start := time.Unix(1_000_000, 0)
	at := func(after time.Duration) error { return h.check(t.Context(), start.Add(after), probe) }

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
