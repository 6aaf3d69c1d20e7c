package harness

import (
	"crypto/rand"
	"encoding/hex"
	"slices"

	"blindpost/internal/app/card"
	"blindpost/shared/client/skald"
)

// Introduction is a request to pair with further computers, which the test phone has accepted.
type Introduction struct {
	phone  *Phone
	answer string
	hosts  []card.Computer
	// Pairings has the phone as each computer of the card knows it. Each pairing has keys of its own.
	Pairings []*Phone
}

// AcceptIntroduction approves r, and answers with the phone's public keys for each computer that r lists. If one of the
// known phones is already paired with that computer, its keys are used. Otherwise new keys are generated.
func (p *Phone) AcceptIntroduction(r Request, known ...*Phone) *Introduction {
	p.t.Helper()
	in := &Introduction{phone: p, hosts: r.Card.Computers}
	response := card.Response{Yes: true}
	for _, host := range in.hosts {
		i := slices.IndexFunc(known, func(k *Phone) bool { return k.code.AgentKey.Hex() == host.Key })
		status := "paired"
		var pairing *Phone
		if i >= 0 {
			pairing = known[i]
		} else {
			status = "new"
			pairing = NewPhone(p.t, p.options)
		}
		in.Pairings = append(in.Pairings, pairing)
		response.Answers = append(response.Answers, []string{pairing.id.PublicKey().Hex(), pairing.id.ExchangeKey().Hex(), status})
	}
	in.answer = p.Respond(r, response)
	return in
}

// Present waits for the pairing tokens in the computer's acknowledgement, and pairs with each. It returns the new
// pairings, which are not connected yet.
func (in *Introduction) Present() (presented []*Phone) {
	t := in.phone.t
	t.Helper()
	in.phone.Hears(in.answer, "taken")
	for i, token := range in.phone.cards.Tokens(in.answer) {
		if token == "" {
			continue
		}
		code := skald.PairingQR{RelayURL: in.phone.code.RelayURL}
		check(t, code.AgentKey.UnmarshalText([]byte(in.hosts[i].Key)))
		check(t, code.AgentExchange.UnmarshalText([]byte(in.hosts[i].Exchange)))
		_, err := hex.Decode(code.Token[:], []byte(token))
		check(t, err)
		code.Namespace = skald.NamespaceOf(code.AgentKey)
		in.Pairings[i].use(code)
		presented = append(presented, in.Pairings[i])
	}
	return presented
}

// makeIdentity gives the phone its keys before it pairs, because it names them in the answer to an introduction.
func (p *Phone) makeIdentity() {
	var err error
	p.id, err = skald.GenerateIdentity(rand.Reader)
	check(p.t, err)
	check(p.t, p.store.Save(skald.State{Role: skald.RoleClient, Seed: p.id.Seed()}))
}
