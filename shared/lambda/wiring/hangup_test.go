package wiring_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/shared/lambda/wiring"
)

// A phone sends, hangs up and redials at once, several times. Each connection has its own message
// group, yet all frames must arrive in order.
func TestHangUpAndRedial(t *testing.T) {
	h := openOrdered(t, false)
	agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
	agent := h.agent(agentKey)
	h.pair(agent, phoneKey)
	const rounds, each = 7, 10
	for round := range rounds {
		phone := h.client(phoneKey, agentKey.Namespace())
		for i := range each {
			phone.message(agentKey, fmt.Sprintf("message %d", round*each+i), false)
		}
		if round%2 == 0 {
			_ = phone.ws.Close(websocket.StatusNormalClosure, "")
		} else {
			_ = phone.ws.CloseNow()
		}
	}
	for next := 0; next < rounds*each; {
		f := agent.read()
		if f.GetMessage() == nil {
			continue // a presence event
		}
		got := string(f.GetMessage().GetCiphertext())
		if cut := next/each%2 == 1; cut && got == fmt.Sprintf("message %d", (next/each+1)*each) {
			// A TCP reset discards what the front has not read yet. Those frames were never accepted.
			next = (next/each + 1) * each
		}
		if want := fmt.Sprintf("message %d", next); got != want {
			t.Fatalf("the agent received %q, want %q", got, want)
		}
		next++
	}
}

// If $disconnect is lost and no peer writes to the connection, the scheduled sweep detects that it has ended.
func TestScheduleFindsALostDisconnect(t *testing.T) {
	h := openOrdered(t, false)
	agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
	agent := h.agent(agentKey)
	h.pair(agent, phoneKey)
	phone := h.client(phoneKey, agentKey.Namespace())
	agent.WantOnline(phoneKey)
	h.closeUnnoticed(phone)
	payload, err := os.ReadFile("../../../functions/sweeper/testdata/schedule.json")
	if err != nil {
		t.Fatal(err)
	}
	h.ahead.Store(int64(31 * time.Minute)) // the relay checks a group every half hour
	if out, err := h.Invoke(wiring.Sweeper, payload); err != nil || string(out) != "{}" {
		t.Fatalf("the scheduled sweep = %s, %v, want {}", out, err)
	}
	agent.WantOffline(phoneKey)
}
