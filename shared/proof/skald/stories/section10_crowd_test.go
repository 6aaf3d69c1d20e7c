package stories

import (
	"runtime"
	"testing"

	"blindpost/shared/client/skald"
	"blindpost/shared/gateway"
	"blindpost/shared/proof/suite"
	"blindpost/shared/standalone"
)

// As many signatures as may be are being checked for one address. A stranger there is refused, a
// member is not, and nobody elsewhere waits for more than one of them.
func TestSection10_SignaturesOfOneAddress(t *testing.T) {
	most := 4 * runtime.GOMAXPROCS(0) // twice the turns
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.householdWith(1)
		agent.close()
		w.Settle()
		const flood = "192.0.2.1"
		next, end := suite.Crowd(t, w.Node.Relay, most, flood)

		stranger := w.household().agent.authenticate(line{from: flood})
		stranger.wantRefusal("rate_limited")
		stranger.wantEnd(gateway.ClosePolicy)
		token := skald.PairingToken(random(32))
		w.Secrets.Add("a token", token[:])
		pairing := w.dial("a phone that pairs", line{from: flood})
		phone := h.phone()
		pairing.answer(skald.PairingAuth(phone.Identity, h.ns, token, phone.token, phone.platform))
		pairing.wantRefusal("rate_limited")

		elsewhere := w.household().agent.authenticate()
		members := []*peer{h.agent.authenticate(line{from: flood}), h.phones[0].authenticate(line{from: flood})}
		next() // one more of the flood
		elsewhere.wantNothing()
		next() // elsewhere, and then the members at once
		if f := elsewhere.want("AuthOk"); f.GetAuthOk() == nil {
			t.Errorf("elsewhere gets %s", describe(f))
		}
		for _, p := range members {
			p.wantAuthOk(h)
		}
		end()
		w.household().agent.authenticate(line{from: flood}).want("AuthOk")
	}, func(c *standalone.Config) { c.HandshakesPerIP = most })
}
