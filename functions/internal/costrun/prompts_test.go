package costrun

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	sk "blindpost/shared/client/skald"
	"blindpost/shared/proof/cost"
)

// The sizes of a prompt's messages, before they are encrypted.
const (
	promptTitleBytes = 500
	promptBodyBytes  = 3000
	promptReplyBytes = 300 // of the fetch, the answer and its acknowledgement
	pushReportBytes  = 200

	betweenPrompts = 4 * time.Minute
)

// promptsDay simulates a day in which a computer's phones take turns to answer a coding agent's permission prompts, and
// returns its AWS usage.
func promptsDay(t *testing.T) (use cost.Use) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, maxAge, nil)
		h := s.newHousehold(0, nil)
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(2*time.Hour + scheduleOffset)))
		begin := time.Now()
		before := s.read()
		for n := range cost.PromptsADay {
			time.Sleep(time.Until(begin.Add(firstSession + time.Duration(n)*betweenPrompts)))
			h.prompt(h.phones[n%phones])
		}
		time.Sleep(time.Until(begin.Add(24 * time.Hour)))
		use = s.read().since(before)
		// The last prompt still waits for the phone that did not answer it.
		stored, live := int64((phones+1)*cost.PromptsADay-1), int64(4*cost.PromptsADay)
		if h.stored.Load() != stored || h.live.Load() < live*99/100 || use.Push.Publishes < phones*cost.PromptsADay {
			t.Errorf("%d of %d stored and %d of %d live messages have come, after %v pushes", h.stored.Load(), stored, h.live.Load(), live, use.Push.Publishes)
		}
		h.end()
		time.Sleep(time.Minute)
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	// Only an inbox asks for a report after each push, so the run has none. Each is two reads and a post.
	pushes := use.Push.Publishes
	use.Push.Requests = 0 // Web Push has no endpoints to ask for
	return use.Plus(cost.Use{
		API:       cost.API{Out: pushes, BytesOut: pushes * pushReportBytes},
		Table:     cost.Table{ReadUnits: 2 * pushes},
		Functions: map[string]cost.Function{"message": {Milliseconds: pushes * float64((2*readTime + postTime).Milliseconds())}},
	})
}

// prompt rings all phones. One of them opens, gets the list, fetches the text, answers, and hears that its answer counts.
func (h *household) prompt(phone *sk.Client) {
	for _, p := range h.phones {
		h.sendToPhone(p, promptTitleBytes, false)
	}
	time.Sleep(20 * time.Second)
	ctx, closeApp := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- phone.Run(ctx) }()
	waitCtx, cancelWait := context.WithTimeout(ctx, h.connectTimeout)
	if err := phone.WaitConnected(waitCtx); err != nil {
		h.t.Errorf("a phone does not connect: %v", err)
	}
	cancelWait()
	for _, step := range []func(){
		func() { h.sendToPhone(phone, promptTitleBytes, true) },
		func() { h.sendToAgent(phone, promptReplyBytes, true) },
		func() { h.sendToPhone(phone, promptBodyBytes, true) },
		func() { h.sendToAgent(phone, promptReplyBytes, false) },
		func() { h.sendToPhone(phone, promptReplyBytes, true) },
	} {
		step()
		time.Sleep(3 * time.Second)
	}
	closeApp()
	if err := <-ended; err != nil {
		h.t.Errorf("a phone ended: %v", err)
	}
}
