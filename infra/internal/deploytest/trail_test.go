//go:build others && linux

package deploytest

import (
	"net/http"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// deliveryLog has a user with only the published policy find out why a notification has not rung.
func deliveryLog(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	c := newComputer(t, e)
	p := newPhone(t, e)
	run := c.aws(stack)
	c.signIn(e, e.newUser(t, "operator", c.run(0, "aws", "policy").Output.String()))
	run(0, "deploy", "--set", "web-push-hosts="+p.pushes.Host)
	outputs := e.outputs(t, stack)
	pair := c.start("pair", "--yes", "--relay", outputs["ApiUrl"], "--app-url", outputs["AppUrl"])
	p.Scan(pair)
	pair.Ends(0)
	p.Sleep()
	id := c.id()

	p.pushes.Answer(http.StatusServiceUnavailable)
	c.start("notify", "The backup has finished").Wait()
	p.pushes.Await(phoneName)
	var trail *harness.Process
	harness.Eventually(t, "the failed push in the delivery log", func() bool {
		trail = c.run(0, "admin", "--aws", stack, "trail", id[:14])
		return strings.Contains(trail.Output.String(), "pushed: failed")
	})
	trail.Shows(id+" since", "TIME FROM TO MESSAGE SIZE WHAT", "accepted", "is the computer (role agent)", "is a phone (role client)", "The last ten minutes may be missing")
	c.run(0, "admin", "--aws", stack, "trail", id, "--json").Shows(`"what": "accepted"`, `"why": "failed"`)
	// No peer's id begins so.
	c.run(0, "admin", "--aws", stack, "trail", id, "zz").Shows("The peer zz is unknown", "--aws "+stack).Lacks("The stack was updated")
	c.run(0, "admin", "--aws", stack, "quota", id).Shows("messages-per-day not counted", "deploy the stack with the setting quota=")

	run(0, "deploy", "--set", "log-level=warn")
	c.run(1, "admin", "--aws", stack, "trail", id).Shows("the setting log-level is warn")

	// An empty result is complete only since the stack's last update.
	run(0, "deploy", "--set", "log-level=info")
	c.run(0, "admin", "--aws", stack, "trail", id, "zz").Shows("The stack was updated")
}
