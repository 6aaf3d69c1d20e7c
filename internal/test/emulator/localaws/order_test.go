//go:build aws

package localaws_test

import (
	"testing"

	"blindpost/internal/test/emulator/localaws"
)

// Numbered messages (letters) that are sent back to back keep their order through the SQS ingress
// queue, whether or not the recipient is online.
func TestOrderThroughTheIngress(t *testing.T) {
	const letters = 500
	f := open(t, plan{ingress: true, stack: localaws.Options{Env: highLimits, Repeat: 0.2}})
	h, agent := f.household()
	phone := h.dialPhone()
	for n := range letters {
		agent.send(h.letter(n))
	}
	phone.wantLetters(0, letters-1, false)
	if n := f.Lambda.Calls("Message"); n < letters/10 {
		t.Errorf("the function message was called %d times for %d frames, want at least one call for every ten", n, letters)
	}
	phone.Close()
	for n := range 150 { // they wait in the mailbox
		agent.send(h.letter(letters + n))
	}
	agent.barrier()
	h.dialPhone().wantLetters(letters, letters+149, true)
	wantNothingDead(t, f)
}

// highLimits are settings that keep rate limits and the mailbox cap out of a test's way.
var highLimits = []string{
	"BLINDPOST_MESSAGES_PER_MINUTE=0", "BLINDPOST_CONTROL_FRAMES_PER_MINUTE=0", "BLINDPOST_CONNECTIONS_PER_IP=0",
	"BLINDPOST_MAILBOX_CAP=1000",
}

func wantNothingDead(t *testing.T, f *front) {
	t.Helper()
	if dead := f.Queues.Dead(f.Ingress); len(dead) != 0 {
		t.Errorf("the ingress queue has %d dead letters, want none", len(dead))
	}
	if dead := f.Queues.Dead(f.Jobs); len(dead) != 0 {
		t.Errorf("the jobs queue has %d dead letters, want none", len(dead))
	}
}
