package sim

// This file has the random actions of peers. Their weights make common actions frequent.

// option is something a peer may do.
type option struct {
	weight int
	do     func()
}

// canAct reports whether there is something that a peer may do now.
func (p *peer) canAct() bool {
	k := p.connection
	if k == nil {
		return p.agent || p.paired || p.openToken() != nil
	}
	return k.authed || p.world.e.Plan.Churn > 0
}

// openToken returns a window whose token the phone may have scanned, or nil. The window may have
// closed since.
func (p *peer) openToken() *pairingWindow {
	if p.agent || p.pairing != nil {
		return nil
	}
	ws := p.space.windows
	for i := len(ws) - 1; i >= 0 && i >= len(ws)-2; i-- {
		if ws[i].ready && (!ws[i].closed || p.world.e.Chance(100)) {
			return ws[i]
		}
	}
	return nil
}

// act performs one random action.
func (p *peer) act() {
	w := p.world
	k := p.connection
	if k == nil {
		p.comeBack()
		return
	}
	churn := w.e.Plan.Churn
	if !k.authed {
		// The peer sometimes gives up waiting for AuthOk.
		if w.e.Rand.IntN(20) < churn {
			k.sock.Lose()
		}
		return
	}
	options := []option{
		{churn, func() { k.sock.HangUp() }},
		{churn, func() { k.sock.Lose() }},
		{churn, func() { k.sock.Lose(); p.comeBack() }},
	}
	if k.acks && !k.suspended {
		options = append(options, k.ackOptions()...)
	}
	if k.hasRoom() {
		if len(w.messages) < w.plan.messages {
			options = append(options,
				option{20, func() { k.sendMessage(p.randomRecipient(), false) }},
				option{10, func() { k.sendMessage(p.randomRecipient(), true) }})
		}
		options = append(options, option{1, k.sendPresenceRequest})
		if w.e.Chance(100) {
			options = append(options, option{2, k.sendInvalid})
		}
		if p.agent {
			options = append(options, p.agentOptions(k)...)
		} else if w.plan.pairing > 0 && p.openToken() != nil {
			options = append(options, option{w.plan.pairing, p.pair})
		}
	}
	total := 0
	for _, o := range options {
		total += o.weight
	}
	if total == 0 {
		return
	}
	n := w.e.Rand.IntN(total)
	for _, o := range options {
		if n < o.weight {
			o.do()
			return
		}
		n -= o.weight
	}
}

// hasRoom reports whether the peer may send another frame before earlier ones are handled.
func (k *connection) hasRoom() bool {
	if k.acks {
		return !k.suspended && len(k.peer.outbox.items) < maxHeld
	}
	return k.sock.Queued() < k.world.plan.queued
}

func (p *peer) agentOptions(k *connection) []option {
	w := p.world
	out := []option{
		{w.plan.pairing * 2, func() { k.sendPairingStart(uint32(w.e.Rand.IntN(3)) * 60) }},
		{w.plan.pairing, k.sendPairingStop},
		{1, func() { k.sendAuthorize(p.list) }},
	}
	if w.plan.revoking > 0 {
		out = append(out, option{w.plan.revoking, func() {
			phones := p.space.phones
			delete(p.list, phones[w.e.Rand.IntN(len(phones))])
			k.sendAuthorize(p.list)
		}}, option{w.plan.revoking, func() {
			clear(p.list)
			if w.e.Chance(500) {
				p.list[p.space.phones[w.e.Rand.IntN(len(p.space.phones))]] = true
			}
			k.sendAuthorize(p.list)
		}})
	}
	return out
}

// randomRecipient picks another member of the namespace. A phone mostly picks its agent, but phones
// may also write to each other.
func (p *peer) randomRecipient() *peer {
	w := p.world
	if !p.agent && w.e.Chance(700) {
		return p.space.agent
	}
	all := p.space.members()
	if len(w.spaces) > 1 && w.e.Chance(30) {
		all = w.peers // also those of another namespace, whom it cannot reach
	}
	for {
		if q := all[w.e.Rand.IntN(len(all))]; q != p {
			return q
		}
	}
}

// comeBack opens a connection.
func (p *peer) comeBack() {
	w := p.world
	if p.agent {
		p.connect(asAgent)
		return
	}
	token := p.openToken()
	if p.paired && (token == nil || w.e.Chance(900)) {
		if p.refused > 2 && !w.e.Calm() && w.e.Chance(800) {
			return // backs off
		}
		if w.e.Chance(100) {
			p.device = newDevice(p)
		}
		if !w.e.Calm() && w.e.Chance(20) {
			p.impersonate()
			return
		}
		p.connect(asClient)
		return
	}
	if token != nil {
		p.pair()
	}
}

// impersonate connects with the key of another phone, which it does not have.
func (p *peer) impersonate() {
	claims := p.space.phones[p.world.e.Rand.IntN(len(p.space.phones))]
	role := asImpostor
	if claims == p {
		role = asClient
	}
	p.connection = p.world.dial(p, role)
	p.connection.claims = claims
}

// newDevice returns a rotated push token for a phone.
func newDevice(p *peer) string {
	return p.device[:len(p.device)-1] + string('0'+(p.device[len(p.device)-1]-'0'+1)%10)
}

func (p *peer) connect(role authRole) {
	p.connection = p.world.dial(p, role)
}

// pair presents a pairing token over a separate connection.
func (p *peer) pair() {
	w := p.openToken()
	if w == nil {
		return
	}
	if !p.world.e.Calm() && p.world.e.Chance(50) {
		w = &pairingWindow{token: newToken(1 << 40), admitted: make(map[*connection]bool)} // a guess
	}
	p.pairing = p.world.dial(p, asPairing)
	p.pairing.token = w
}
