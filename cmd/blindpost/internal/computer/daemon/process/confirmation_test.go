package process

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

func TestAChoiceCountsAlthoughItsCallerHasEnded(t *testing.T) {
	choiceIn := func(lines string) (ipc.Verdict, error) {
		c := caller{verdicts: make(chan ipc.Verdict, 1)}
		ctx, cancel := context.WithCancelCause(t.Context())
		c.readVerdicts(json.NewDecoder(strings.NewReader(lines)), cancel)
		return c.awaitVerdict(ctx)
	}
	for range 40 { // select chooses at random
		if v, err := choiceIn(`{"Replace":"mine"}`); err != nil || v.Replace != "mine" {
			t.Fatalf("awaitVerdict = %+v, %v, want the choice of mine", v, err)
		}
	}
	if _, err := choiceIn(""); !errors.Is(err, context.Canceled) {
		t.Errorf("awaitVerdict without a choice = %v, want the cancellation", err)
	}
}
