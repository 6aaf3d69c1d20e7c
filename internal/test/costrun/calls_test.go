package costrun

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/table"
)

// traced is what the functions have done during one step.
type traced struct {
	invocations int
	// sends are the requests that queue jobs, queries the reads of ranges, and others all other calls of AWS.
	sends, queries, others int
	lines                  []string
}

type callTrace struct {
	mu   sync.Mutex
	step traced
}

func (tr *callTrace) observe(o *inprocess.Options) {
	invoke := o.OnInvoke
	o.OnInvoke = func(i *inprocess.Invocation) ([]byte, error) {
		tr.add(&tr.step.invocations, fmt.Sprintf("%s by %s", i.Function, i.Trigger))
		return invoke(i)
	}
	call := o.OnCall
	o.OnCall = func(ctx context.Context, c inprocess.Call, do func() error) error {
		counter := &tr.step.others
		if _, isQuery := c.Input.(table.Query); isQuery {
			counter = &tr.step.queries
		} else if c.Sends() != nil {
			counter = &tr.step.sends
		}
		tr.add(counter, fmt.Sprintf("  %s: %T", c.Process.Function, c.Input))
		return call(ctx, c, do)
	}
}

func (tr *callTrace) add(counter *int, line string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	*counter++
	tr.step.lines = append(tr.step.lines, line)
}

// take ends a step, and begins the next.
func (tr *callTrace) take() traced {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	step := tr.step
	tr.step = traced{}
	return step
}

// Each call of AWS costs money and time. This prints their number for the most common steps, with the jobs that follow
// within 50 s. It pins only the sends and the queries, because the rest varies with the process that gets a frame.
func TestCallsOfCommonSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trace callTrace
		s := openVariant(t, 1, maxAge, nil, variant{noSchedule: true, stack: trace.observe})
		h := s.newHousehold(0, nil)
		phone := h.phones[0]
		var closeApp func()
		openApp := func() { closeApp = runUntilStopped(t, phone.Run) }
		var stopAgent func()
		returnAndSend := func() {
			stopAgent = h.restartAgent()
			time.Sleep(5 * time.Second)
			h.sendToPhone(phone, storedBytes, false)
		}
		for _, step := range []struct {
			name           string
			before, do     func()
			sends, queries int
		}{
			{"a phone connects, and nothing waits", nil, openApp, 1, 3},
			{"a live message", nil, func() { h.sendToPhone(phone, storedBytes, true) }, 0, 1},
			{"a stored message to an open phone", nil, func() { h.sendToPhone(phone, storedBytes, false) }, 1, 1},
			{"the phone disconnects", nil, func() { closeApp() }, 1, 1},
			{"a stored message with its push", nil, func() { h.sendToPhone(phone, storedBytes, false) }, 1, 1},
			{"the phone connects, and one message waits", nil, openApp, 2, 4},
			{"a stored message to a computer that is away", h.end, func() { h.sendToAgent(phone, storedBytes, false) }, 0, 0},
			{"the computer connects, gets that message, and sends one", nil, returnAndSend, 3, 6},
		} {
			if step.before != nil {
				step.before()
			}
			time.Sleep(2 * time.Minute) // the rate windows end, and so do the jobs of the last step
			trace.take()
			step.do()
			time.Sleep(50 * time.Second)
			synctest.Wait()
			got := trace.take()
			t.Logf("%s: %d invocations, %d calls", step.name, got.invocations, got.sends+got.queries+got.others)
			if got.sends != step.sends || got.queries != step.queries {
				t.Errorf("%s: %d sends and %d queries, want %d and %d:\n%s",
					step.name, got.sends, got.queries, step.sends, step.queries, strings.Join(got.lines, "\n"))
			}
		}
		if stored, live := h.stored.Load(), h.live.Load(); stored != 4 || live != 1 {
			t.Errorf("%d stored and %d live messages have come, want 4 and 1", stored, live)
		}
		closeApp()
		stopAgent()
		time.Sleep(time.Minute) // let the disconnects be handled
	})
}

func runUntilStopped(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	return func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run = %v, want nil", err)
		}
	}
}
