//go:build judges

package upgrade

import (
	"fmt"
	"os"
	"testing"

	"blindpost/internal/harness"
)

// Through API Gateway the relay posts a backlog in parallel. The clients of each release must restore its order.
func TestCompatBacklog(t *testing.T) {
	localStack := harness.BuildLambda(t)
	var backlog []string
	for i := range 150 { // more than the relay posts before it waits for an acknowledgement
		backlog = append(backlog, fmt.Sprintf("message %03d", i))
	}
	wantBacklog := func(phone *harness.Process) {
		for _, text := range backlog {
			phone.Line(text)
		}
	}
	hasNpm := func(r release) bool { return r.hasNpm }
	chosen := func(r release) bool { return mixed(anyRelease)(r) || mixed(hasNpm)(r) }
	eachUpgrade(t, chosen, func(t *testing.T, r release, old, now string) {
		s := newSite(t)
		s.serveLocalStack(t, localStack)
		dir := t.TempDir()
		agent := startChat(t, s, now, "agent", dir, "--yes")
		phone := startChat(t, s, old, "client", dir, "--pair", agent.Line(`{"v":1,`))
		agent.Line("is called")
		quit(phone)
		agent.Line("is away.")
		for _, text := range backlog {
			agent.Enter(text)
		}
		agent.CloseInput()
		agent.Ends(0)
		wantBacklog(startChat(t, s, old, "client", dir))

		if !r.hasNpm {
			return
		}
		computer := startAppComputer(t, s)
		code := must(must(computer.StartPairing(t.Context(), 2*patience)).QR.Marshal())
		env := []string{"NODE_EXTRA_CA_CERTS=" + s.cert.Cert}
		program := harness.StartMerged(t, command(installPackages(t, r.checkout(t)).dir, env, "node", "backlog.mjs", string(code)))
		program.Line("Closed.")
		computer.sendTexts(backlog...)
		program.Enter("connect")
		wantBacklog(program)
	})
}

// serveLocalStack starts the Lambda functions at a site. It keeps the order of incoming frames, because the oldest
// releases have no acknowledged delivery.
func (s *site) serveLocalStack(t testing.TB, binary string) {
	s.stop(os.Interrupt)
	env := []string{
		"BLINDPOST_LISTEN=" + s.address, "BLINDPOST_TLS_CERT=" + s.cert.Cert, "BLINDPOST_TLS_KEY=" + s.cert.Key,
		"BLINDPOST_CONNECTIONS_PER_IP=0", "BLINDPOST_MESSAGES_PER_MINUTE=0",
	}
	s.relay = harness.StartMerged(t, command(s.dir, env, binary, "-edge", "-ordered"))
	s.relay.Line("Relay:")
}
