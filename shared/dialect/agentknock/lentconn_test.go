package agentknock

import (
	"testing"

	"blindpost/internal/test/util/lentconn"
)

func TestKeepsNoLentConn(t *testing.T) {
	for name, setUp := range crashScenarios {
		c := setUp(t, false)
		watch := lentconn.Begin(c.relay.Protocols.Of(groupOf(simDevice)))
		c.play()
		if lent, kept := watch.Count(); lent == 0 || kept > 0 {
			t.Errorf("%s: the protocol has kept %d of %d records, want none of at least one", name, kept, lent)
		}
	}
}
