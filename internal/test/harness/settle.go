package harness

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"blindpost/shared/client/skald"
)

// probeRetry is how long a probe is awaited before another is sent. A probe is a live message, which the relay drops
// if the computer leaves or is over its rate limit.
const probeRetry = 2 * time.Second

// Settle waits until the phone has received whatever the relay or the computer has sent it so far. Call it before
// asserting that something has not arrived. It does not wait for notifications that are still in the outbox.
func (p *Phone) Settle() {
	p.t.Helper()
	if p.asleep.Load() {
		p.t.Fatalf("the phone %s must be awake to tell what has not arrived", p.options.Name)
	}
	// The first round trip may bring the announcement of a request, and the second then brings its body.
	for range 2 {
		p.eventually("a round trip", func() bool { return p.revoked.Load() || p.roundTrip() })
	}
}

// roundTrip reports whether the computer has answered a probe, or the relay has said that the computer is offline.
// Neither answer overtakes an earlier message.
func (p *Phone) roundTrip() bool {
	ctx, cancel := context.WithTimeout(p.t.Context(), p.options.Patience)
	defer cancel()
	online, err := p.Client.Presence(ctx)
	if err != nil {
		return false
	}
	if computer, _ := p.Client.Agent(); slices.Contains(online, computer.Key) && !p.probeComputer(ctx) {
		return false
	}
	return p.Client.Flush(ctx) == nil
}

// probeComputer rejects a request that does not exist, which every release acknowledges and which changes nothing.
func (p *Phone) probeComputer(ctx context.Context) bool {
	probe, err := p.Client.NewPayload(skald.KindApprovalResponse, skald.ApprovalResponse{RequestID: "0", Decision: skald.DecisionRejected})
	check(p.t, err)
	if p.Client.Send(ctx, probe, true) != nil {
		return false
	}
	return poll(probeRetry, func() bool { return p.Outcome(probe.ID) != "" })
}

// settle is [Phone.Settle] after this computer's background process, if it runs, has emptied its outbox.
func (w *world) settle(p *scriptPhone) {
	// Another version's status would replace the background process under test.
	binary := w.versions.Daemon
	if w.command(binary, "daemon", "status").Run() == nil {
		Eventually(w, "an empty outbox", func() bool {
			out, _ := w.command(binary, "status", "--json").Output() // its status says whether the phones would ring
			var status struct{ Outbox struct{ Waiting int } }
			check(w, json.Unmarshal(out, &status))
			return status.Outbox.Waiting == 0
		})
	}
	p.Settle()
}
