package skald

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

func TestCancelledWaitConnectedIsNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent := newPipeRelay(t).agent(t, func(c *AgentConfig) {
			c.Dial = DialOptions{DialContext: func(context.Context, string, string) (net.Conn, error) {
				return nil, context.DeadlineExceeded
			}}
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		err := agent.WaitConnected(ctx)
		if !errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("cancelled WaitConnected = %v, want it to match Canceled and not DeadlineExceeded", err)
		}
		if !strings.Contains(err.Error(), "deadline exceeded") {
			t.Errorf("cancelled WaitConnected = %v, want the dial's timeout in its text", err)
		}
	})
}

func TestWaitConnectedAfterReconnectWaitsForTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent := newPipeRelay(t).agent(t, nil)
		for range 20 {
			synctest.Wait()
			agent.Reconnect()
			if err := agent.WaitConnected(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := agent.StartPairing(t.Context(), 0); err != nil {
				t.Fatalf("StartPairing after Reconnect and WaitConnected = %v, want a code", err)
			}
		}
	})
}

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
