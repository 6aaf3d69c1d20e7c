package skald

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// submitLate pairs an agent whose handler gets a message, waits for end, and then submits so many replies.
func submitLate(t *testing.T, r *fakeRelay, replies int, end func(testAgent)) (testAgent, testClient, []*Receipt, error) {
	t.Helper()
	var agent testAgent
	var receipts []*Receipt
	var last error
	ended := make(chan struct{})
	agent, client := r.pair(t, func(c *AgentConfig) {
		record := c.OnEvent
		c.OnEvent = func(ctx context.Context, e Event) {
			record(ctx, e)
			m, ok := e.(Message)
			if !ok {
				return
			}
			<-ended
			for range replies {
				receipt, err := agent.Submit(context.WithoutCancel(ctx), m.From, note(t, "late"))
				if err != nil {
					t.Errorf("Submit = %v, want a receipt", err)
					return
				}
				receipts = append(receipts, receipt)
				last = receipt.Wait(ctx)
			}
		}
	}, nil)
	if err := client.Send(t.Context(), note(t, "question"), false); err != nil {
		t.Fatal(err)
	}
	next[Message](t, agent.recorder)
	end(agent)
	time.Sleep(time.Minute)
	close(ended)
	_ = agent.result()
	return agent, client, receipts, last
}

func TestFatalEndFailsWhatAHandlerSubmits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		// The second agent has the same randomness, and so the same identity.
		takeOver := func(testAgent) { r.agent(t, func(c *AgentConfig) { c.SharedIdentity = true }) }
		agent, client, receipts, err := submitLate(t, r, maxHeld+1, takeOver)
		if len(receipts) != maxHeld+1 || !errors.Is(err, ErrNotConnected) || !errors.Is(err, ErrReplaced) {
			t.Errorf("Wait number %d = %v, want ErrNotConnected and ErrReplaced for all %d", len(receipts), err, maxHeld+1)
		}
		if err := agent.result(); !errors.Is(err, ErrReplaced) {
			t.Fatalf("Run = %v, want ErrReplaced", err)
		}

		if _, err := agent.Submit(t.Context(), client.Identity().PublicKey(), note(t, "between")); err != nil {
			t.Fatal(err)
		}
		wantSentByNextRun(t, agent, client, "between")
	})
}

func TestOrdinaryStopHoldsWhatAHandlerSubmits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent, client, _, err := submitLate(t, newPipeRelay(t), 1, func(a testAgent) { a.cancel() })
		if !errors.Is(err, context.Canceled) {
			t.Errorf("Wait = %v, want the error of its context", err)
		}
		wantSentByNextRun(t, agent, client, "late")
	})
}

func wantSentByNextRun(t *testing.T, agent testAgent, client testClient, text string) {
	t.Helper()
	newRecorder(t).start(agent.Run)
	if got := textOf(next[Message](t, client.recorder).Payload); got != text {
		t.Errorf("the next Run sent %q, want %q", got, text)
	}
}

func TestFatalEndFailsWaitConnectedInAHandler(t *testing.T) {
	for name, pause := range map[string]time.Duration{"it waits already": 0, "it begins later": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				r.misbehave(hooks{refuse: func(*skaldpb.Auth) string { return CodeRateLimited }})
				var agent testAgent
				var once sync.Once
				started := make(chan struct{})
				waited := make(chan error, 1)
				agent = r.agent(t, func(c *AgentConfig) {
					c.OnEvent = func(ctx context.Context, _ Event) {
						once.Do(func() {
							<-started
							time.Sleep(pause)
							waited <- agent.WaitConnected(ctx)
						})
					}
				})
				close(started)
				synctest.Wait()
				r.misbehave(hooks{refuse: func(*skaldpb.Auth) string { return CodeInvalidSignature }})
				time.Sleep(2 * time.Hour)
				if err := agent.result(); !IsCode(err, CodeInvalidSignature) {
					t.Fatalf("Run = %v, want the refusal", err)
				}
				if err := <-waited; !errors.Is(err, ErrNotConnected) || !IsCode(err, CodeInvalidSignature) {
					t.Errorf("WaitConnected in a handler = %v, want ErrNotConnected and the refusal", err)
				}

				r.misbehave(hooks{})
				go func() { waited <- agent.WaitConnected(t.Context()) }()
				time.Sleep(time.Hour)
				newRecorder(t).start(agent.Run)
				if err := <-waited; err != nil {
					t.Errorf("WaitConnected between two runs = %v, want nil once the second has connected", err)
				}
			})
		})
	}
}

func TestWaitConnectedOutsideAHandlerOutlastsAFatalEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		handling       time.Duration // of the final event
		beginsInside   bool          // the wait begins during that call of the handler
		inOtherHandler bool
	}{
		"it begins during a short call":        {handling: 9 * time.Second, beginsInside: true},
		"it has the context of another agent":  {handling: 9 * time.Second, beginsInside: true, inOtherHandler: true},
		"it begins before a call that is slow": {handling: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx := t.Context()
				if tt.inOtherHandler {
					contexts := make(chan context.Context, 10)
					newPipeRelay(t).agent(t, func(c *AgentConfig) {
						c.OnEvent = func(ctx context.Context, _ Event) { contexts <- ctx }
					})
					ctx = <-contexts
				}
				r := newPipeRelay(t)
				r.misbehave(hooks{refuse: func(*skaldpb.Auth) string { return CodeRateLimited }})
				final := make(chan struct{}, 2)
				agent := r.agent(t, func(c *AgentConfig) {
					c.OnEvent = func(_ context.Context, e Event) {
						if d, ok := e.(Disconnected); ok && d.Final && d.Err != nil {
							final <- struct{}{}
							time.Sleep(tt.handling)
						}
					}
				})
				synctest.Wait()
				r.misbehave(hooks{refuse: func(*skaldpb.Auth) string { return CodeInvalidSignature }})
				if tt.beginsInside {
					<-final
				}
				waited := make(chan error, 1)
				go func() { waited <- agent.WaitConnected(ctx) }()
				time.Sleep(2 * time.Hour)
				if err := agent.result(); !IsCode(err, CodeInvalidSignature) {
					t.Fatalf("Run = %v, want the refusal", err)
				}
				r.misbehave(hooks{})
				newRecorder(t).start(agent.Run)
				if err := <-waited; err != nil {
					t.Errorf("WaitConnected = %v, want nil once the second Run has connected", err)
				}
			})
		})
	}
}

func TestWhenAFatalEndFailsWaitConnected(t *testing.T) {
	unrelated := func(context.Context) context.Context { return context.Background() }
	for name, tt := range map[string]struct {
		context func(context.Context) context.Context
		inFinal bool // the call begins after the end, and not an hour before it
		want    time.Duration
	}{
		"a derived context":                    {context: context.WithoutCancel},
		"an unrelated context":                 {context: unrelated, want: 10 * time.Second},
		"an unrelated context in a later call": {context: unrelated, inFinal: true, want: 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				var agent testAgent
				replaced := make(chan struct{})
				waited := make(chan error, 1)
				agent = r.agent(t, func(c *AgentConfig) {
					// A ping is due just as the relay closes. Without a buffer, the pong and the reply to the close block each other.
					c.Dial.DialContext = bufferedDial(c.Dial.DialContext)
					c.OnEvent = func(ctx context.Context, e Event) {
						_, isFirst := e.(Connected)
						_, isFinal := e.(Disconnected)
						if isFirst {
							<-replaced
						}
						if isFirst && tt.inFinal {
							time.Sleep(5 * time.Second)
						} else if isFirst || isFinal && tt.inFinal {
							waited <- agent.WaitConnected(tt.context(ctx))
						}
					}
				})
				time.Sleep(time.Hour)
				ended := time.Now()
				r.agent(t, func(c *AgentConfig) { c.SharedIdentity = true }) // it has the same randomness, and so the same identity
				synctest.Wait()
				close(replaced)
				err := <-waited
				if took := time.Since(ended); !errors.Is(err, ErrNotConnected) || !errors.Is(err, ErrReplaced) || took != tt.want {
					t.Errorf("WaitConnected = %v after %v, want ErrNotConnected and ErrReplaced after %v", err, took, tt.want)
				}
				_ = agent.result()
			})
		})
	}
}
