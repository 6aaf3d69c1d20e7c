package skald

import (
	"slices"
	"testing"
	"testing/synctest"
)

// The tests of `agent --json` cover a relay that reports the states of clients.
func TestOnlineClientsWithoutReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent, client := newPipeRelay(t).pair(t, nil, nil)
		want := []PublicKey{client.Identity().PublicKey()}
		if got, err := agent.OnlineClients(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("OnlineClients = %v, %v, want %v", got, err, want)
		}
		agent.stop()
		_, err := agent.OnlineClients(t.Context())
		wantNotConnected(t, err)
	})
}
