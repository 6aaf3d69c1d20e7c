//go:build unix

package ask

import (
	"syscall"
	"testing"

	"blindpost/internal/test/harness"
)

func TestAYesToTheCardOfAKilledProcessDoesNotCountForTheNextCard(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	ann := c.pair("ann")
	bob := c.pair("bob")
	ask := c.start("ask", "--approvals", "2", "Restart?")
	before := ann.Request("Restart?")
	ann.Hears(ann.Respond(before, harness.Yes), "counted")
	ok(t, syscall.Kill(c.runningDaemon(), syscall.SIGKILL))
	bob.Hears(bob.Respond(nextCard(bob, before), harness.Yes), "counted")
	ann.Respond(nextCard(ann, before), harness.Yes)
	ask.Ends(0, "approved on ann, bob")
}
