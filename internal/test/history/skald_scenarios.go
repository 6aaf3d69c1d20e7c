package history

import "time"

// scenario runs a scripted race between a Skald agent and its phones, which random steps would rarely produce.
// The "list" is the set of phones in the agent's Authorize. send takes the recipient (0 is the agent), the
// number of messages, and a bit mask of those that are live. peer.go defines the network faults.
func (n *namespace) scenario(s Step) {
	h := n.h
	agent := n.apps[0]
	phone := n.apps[1+s.Who%2]
	other := n.apps[2-s.Who%2]
	switch s.Do {
	case "list":
		agent.want(question{kind: fAuthorize})
	case "leave":
		h.leave(phone.peer)
	case "both leave":
		h.leave(phone.peer)
		h.leave(other.peer)
	case "evict": // a phone dials or sends while it is revoked, and pairs again
		if s.N%2 == 0 {
			h.within(100*time.Millisecond, phone.redial)
		} else {
			phone.send(0, 3, 0)
		}
		h.within(200*time.Millisecond, func() {
			n.revoke(1<<phone.me, func() {
				agent.injectFault(Step{Do: "sleep", For: 2 * time.Second})
				other.send(0, 1, 0)
				n.inviteEach(phone.me)
			})
		})
	case "evict all": // the phones keep reconnecting until the Authorize is answered
		answered := false
		n.revoke(n.list, func() {
			answered = true
			n.inviteEach(1, 2, 3)
		})
		for i := range 30 {
			h.after(time.Duration(i)*60*time.Millisecond, func() {
				if a := n.apps[1+i%3]; !answered && (a.sock == nil || (a.session != nil && a.session.verdict != "")) {
					a.redial()
				}
			})
		}
	case "last words": // an app sends, closes without waiting, and is opened again
		phone.send(0, 20, 0)
		phone.injectFault(Step{Do: "sleep", For: maxLatency})
		phone.send(0, 1, 0)
	case "tunnel": // a phone loses its network in the middle of a stream, and the stream goes on
		for range 3 {
			agent.send(phone.me, 1, 0)
		}
		h.within(200*time.Millisecond, func() {
			phone.breakNetwork(Step{Do: "deaf"})
			h.after(maxLatency, func() { phone.injectFault(Step{Do: "vanish", For: 3 * time.Minute}) })
		})
		h.within(2*time.Minute, func() { agent.send(phone.me, 1, 1) })
	case "send and vanish": // a phone misses a message, sends into a fault, and loses its network
		phone.breakNetwork(Step{Do: "deaf"})
		agent.send(phone.me, 1, 0)
		h.after(faultAfter+maxLatency, func() {
			if s.N%2 == 0 {
				phone.send(0, 2, 0)
			} else if phone.sock != nil {
				// One frame alone: the failed answer to a second one would tell the relay that the connection is lost.
				phone.sock.binary(field(fPresenceRequest, nil))
			}
		})
		h.after(faultAfter+3*maxLatency, func() { phone.injectFault(Step{Do: "vanish", For: s.For - 20*time.Second}) })
	case "doze": // a phone reads late, and connects again
		phone.breakNetwork(Step{Do: "stall", For: s.For / 4})
		agent.send(phone.me, 1, 0)
		h.after(s.For/4+4*maxLatency, func() { phone.send(0, 0, 0) })
		h.after(s.For+time.Second, phone.redial)
	case "pair slowly": // the agent connects again while its user thinks about the phone
		n.thinkTime = 5 * time.Second
		n.invite(time.Minute, 0, func() {
			h.after(time.Second, func() { agent.want(question{kind: fPresenceRequest, then: agent.redial}) })
		}, phone.me)
	case "pair unheard": // the agent sends its stored list, and has not read ClientPaired
		n.invite(time.Minute, time.Second, func() {
			agent.want(question{kind: fAuthorize})
			h.after(time.Second, agent.redial)
		}, phone.me)
		h.after(time.Second, func() { agent.breakNetwork(Step{Do: "deaf"}) })
	case "pair under a list": // the list keeps the phone and revokes the other, which shows when it came into force
		n.thinkTime = 3 * time.Second
		n.invite(time.Minute, 0, other.redial, phone.me)
		n.revoke(1<<other.me, func() {
			agent.send(phone.me, 1, 0)
			h.after(2*time.Second, func() { n.inviteEach(other.me) })
		})
	case "pair both": // the same with a list that lets the other in
		n.thinkTime = 4 * time.Second
		n.invite(time.Minute, 0, func() {
			n.invite(time.Minute, 0, other.redial, phone.me)
			agent.want(question{kind: fAuthorize})
			agent.send(phone.me, 1, 0)
		}, other.me)
	case "pair just in time": // the agent closes the window before a queue repeats a frame
		n.invite(time.Minute, 0, nil, phone.me)
		h.after(800*time.Millisecond, func() { agent.want(question{kind: fPairingStop}) })
	case "abandon":
		n.abandon(s.For - 10*time.Second)
	}
}

func (n *namespace) revoke(phones set, then func()) {
	n.list &^= phones
	n.apps[0].want(question{kind: fAuthorize, then: then})
}

// inviteEach pairs phones one after another.
func (n *namespace) inviteEach(phones ...int) {
	if len(phones) > 0 {
		n.invite(600*time.Second, 0, func() { n.inviteEach(phones[1:]...) }, phones[0])
	}
}

// abandon lets the namespace expire. Then the agent comes back with its old list, and the phones
// have to pair again (section 11).
func (n *namespace) abandon(d time.Duration) {
	for _, a := range n.apps {
		a.sleep()
	}
	n.h.after(d, func() {
		n.expired = n.h.now()
		n.apps[0].wake()
		n.apps[0].want(question{kind: fAuthorize, then: func() {
			for _, a := range n.apps[1:] {
				a.wake()
			}
			n.inviteEach(1, 2)
		}})
	})
}
