package skald

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

func TestWaitConnectedReportsTheLastCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		r.misbehave(hooks{refuse: func(*skaldpb.Auth) string { return CodeRateLimited }})
		agent := r.agent(t, nil)
		wait := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			return agent.WaitConnected(ctx)
		}
		err := wait()
		wantNotConnected(t, err)
		if !errors.Is(err, context.DeadlineExceeded) || !IsCode(err, CodeRateLimited) {
			t.Errorf("WaitConnected while the relay refuses = %v, want the deadline and the refusal", err)
		}

		r.misbehave(hooks{})
		if err := wait(); err != nil {
			t.Fatal(err)
		}
		agent.stop()
		if err := wait(); err == nil || IsCode(err, CodeRateLimited) {
			t.Errorf("WaitConnected after Run has stopped = %v, want an error without the earlier refusal", err)
		}
	})
}
