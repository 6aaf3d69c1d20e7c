package scenarios

import (
	"runtime"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/suite"
	"blindpost/shared/gateway"
	"blindpost/shared/standalone"
)

// One address has reached its limit of concurrent signature checks. An unknown agent at that
// address is refused, but a member is not. A client at another address waits for at most one of
// those checks.
func TestSection10_SignaturesOfOneAddress(t *testing.T) {
	most := 4 * runtime.GOMAXPROCS(0) // twice as many as can run at once
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		agent.close()
		w.Settle()
		const flood = "192.0.2.1"
		next, end := suite.Crowd(t, w.Node.Relay.Throttle, most, flood)

		newcomer := w.namespace().agent.authenticate(dialOptions{from: flood})
		newcomer.wantRefusal("rate_limited")
		newcomer.wantEnd(gateway.ClosePolicy)
		token := rawpeer.Random(32)
		w.Secrets.Add("a token", token)
		pairing := w.dial("a phone that pairs", dialOptions{from: flood})
		phone := h.phone()
		pairing.Login(phone, phone.AsPairing(h.ns, token))
		pairing.wantRefusal("rate_limited")

		elsewhere := w.namespace().agent.authenticate()
		members := []*peer{h.agent.authenticate(dialOptions{from: flood}), h.phones[0].authenticate(dialOptions{from: flood})}
		next() // one more of the flood
		elsewhere.wantNothing()
		next() // elsewhere, and then the members at once
		if f := elsewhere.want("AuthOk"); f.GetAuthOk() == nil {
			t.Errorf("the agent at another address got %s, want AuthOk", rawpeer.Describe(f))
		}
		for _, p := range members {
			p.WantAuthOk(h.ns)
		}
		end()
		another := w.namespace()
		another.agent.authenticate(dialOptions{from: flood}).WantAuthOk(another.ns)
	}, func(c *standalone.Config) { c.HandshakesPerIP = most })
}
