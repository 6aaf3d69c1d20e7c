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
	choiceIn := func(lines string, hasSaidYes bool) (ipc.Verdict, error) {
		c := caller{verdicts: make(chan ipc.Verdict, 1)}
		ctx, cancel := context.WithCancelCause(t.Context())
		c.readVerdicts(json.NewDecoder(strings.NewReader(lines)), cancel)
		return (&newcomer{mustConfirm: hasSaidYes}).awaitChoice(ctx, c)
	}
	for range 40 { // select chooses at random
		if v, err := choiceIn(`{"Replace":"mine"}`, true); err != nil || v.Replace != "mine" {
			t.Fatalf("awaitChoice = %+v, %v, want the choice of mine", v, err)
		}
	}
	if _, err := choiceIn(`{"Replace":"mine"}`, false); !errors.Is(err, context.Canceled) {
		t.Errorf("awaitChoice without a yes = %v, want the cancellation", err)
	}
	if _, err := choiceIn("", true); !errors.Is(err, context.Canceled) {
		t.Errorf("awaitChoice without a choice = %v, want the cancellation", err)
	}
}
