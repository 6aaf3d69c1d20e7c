package stories

import (
	"encoding/json"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
)

// Flow control pauses for 10 s after each window if a device does not wait for the relay's answers.
func TestDeskIsNotStalledByFlowControl(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		env.Sleep(time.Minute) // the pairing has counted towards the rate limit
		desk := env.device.Start(t.Context(), knockpeer.DeskOptions{})
		defer desk.Stop()
		session := env.client.Start(t.Context(), knockpeer.SessionOptions{})
		defer session.Stop()
		var ids []string
		for range 60 {
			x := session.Begin(newID(), json.RawMessage(`1`))
			env.must(x.Delivered(env.stepContext()))
			ids = append(ids, x.ID())
		}

		start := time.Now()
		var answers []*knockpeer.Answer
		for _, id := range ids {
			answers = append(answers, desk.Respond(env.client.ID, id, json.RawMessage(`2`)))
		}
		for _, a := range answers {
			env.must(a.Received(env.stepContext()))
		}
		if took := time.Since(start); took >= 10*time.Second {
			t.Errorf("60 responses took %v of simulated time, want less than 10s", took)
		}
	})
}
