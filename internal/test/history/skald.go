package history

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// The members of a namespace are the agent, which is number 0, and three phones.
const members = 4

// set has a bit for each member.
type set uint8

func (s set) has(member int) bool { return s>>member&1 == 1 }

func (s set) String() string {
	var all []int
	for m := range 8 {
		if s.has(m) {
			all = append(all, m)
		}
	}
	return fmt.Sprint(all)
}

// namespace drives the Skald protocol with one agent and its phones, and records what they observe. A letter
// is a Message frame, and a question is a request that the relay answers. The twin is a second phone with the
// key of phone 1.
type namespace struct {
	h      *History
	id     []byte
	keys   [members]ed25519.PrivateKey
	apps   []*app // one for each member, then the twin of phone 1
	guests []*app // connections that pair

	list      set                  // the phones that the agent wants authorised
	heard     [members][]arrival   // each ClientPaired that the agent received
	notices   [members]post        // the last ClientPaired that left the relay
	thinkTime time.Duration        // how long the agent's user takes to accept a phone
	expired   moment               // when the namespace had expired for certain
	served    map[*socket][]moment // when frames left the relay that only a member gets

	sessions  []*session
	questions []*question
	letters   []*letter
	windows   []*window
	sightings []sighting
}

// window is a pairing window with its token.
type window struct {
	n            int // from 1
	token        []byte
	ttl          time.Duration
	asked, ready moment
}

func newNamespace(h *History) workload {
	n := &namespace{h: h, served: map[*socket][]moment{}}
	for m := range members {
		n.keys[m] = ed25519.NewKeyFromSeed(h.bytes(32))
		n.apps = append(n.apps, n.newApp(fmt.Sprint("phone", m), m))
	}
	n.apps[0].who = "agent"
	n.apps = append(n.apps, n.newApp("twin1", 1))
	n.apps[members].asleep = 1
	id := sha256.Sum256(append([]byte("skald-namespace-v1\x00"), n.key(0)...))
	n.id = id[:]
	n.apps[0].connect()
	n.inviteEach(1, 2)
	return n
}

func (n *namespace) key(member int) []byte { return n.keys[member][32:] }

func (n *namespace) member(key []byte) int {
	m := slices.IndexFunc(n.keys[:], func(k ed25519.PrivateKey) bool { return bytes.Equal(k[32:], key) })
	if m < 0 {
		n.h.fail("bytes", "the relay names a key that is not of this namespace")
	}
	return max(m, 0)
}

func (n *namespace) victim(s Step) *peer {
	if s.Do == "twin" {
		return n.apps[members].peer
	}
	if last := n.guests[len(n.guests)-1]; last.sock != nil {
		return last.peer
	}
	return n.apps[[]int{0, 0, 1, 1, 2}[s.Who%5]].peer
}

// do performs a user action of the plan. s.Who and s.N are random numbers that select the peers and variant.
func (n *namespace) do(s Step) {
	agent := n.apps[0]
	phone := []int{1, 1, 1, 2, 3}[s.Who%5]
	from := agent
	to := phone
	if s.Who%3 == 0 {
		from = n.apps[phone]
		to = 0
	}
	switch s.Do {
	case "send":
		from.send(to, 1+s.N%3, 0)
	case "live":
		from.send(to, 1+s.N%3, 1+s.N%7)
	case "burst":
		from.send(to, n.h.Cap-1, 0)
		for range 3 { // several senders race for the last place
			from.send(to, 1, 0)
			if to == 0 {
				from = n.apps[1+from.me%2]
			}
		}
	case "crowd": // all phones fill the mailbox of the agent at once
		agent.injectFault(Step{Do: "sleep", For: s.For})
		for _, a := range n.apps[1:members] {
			a.send(0, 1+n.h.Cap/2, 0)
		}
	case "chat": // one of the two changes its network in the middle
		for range 4 {
			from.send(to, 2, s.N/2%3)
		}
		[]*app{from, n.apps[to]}[s.N%2].injectFault(Step{Do: "roam", For: s.For, N: 2})
	case "look":
		from.send(to, 0, 0)
	case "pair":
		n.invite([]time.Duration{2, 600, 600}[s.N%3]*time.Second, s.For/4, nil, 1+s.Who%3)
	case "race":
		n.invite(600*time.Second, 0, nil, 1+s.Who%2, 3)
	case "sleep until rung":
		n.h.sleepUntilRung(n.apps[phone].peer)
	case "close window":
		agent.want(question{kind: fPairingStop})
	case "revoke":
		n.revoke(1<<(1+s.Who%3), nil)
	default:
		n.scenario(s)
	}
}

// invite opens a window. The phones scan its code after a delay.
func (n *namespace) invite(ttl, delay time.Duration, then func(), phones ...int) {
	w := &window{n: len(n.windows) + 1, token: n.h.bytes(32), ttl: ttl, asked: n.h.now()}
	n.windows = append(n.windows, w)
	n.apps[0].want(question{kind: fPairingStart, window: w, then: func() {
		w.ready = n.h.now()
		for _, m := range phones {
			g := n.newApp(fmt.Sprintf("pair%d.%d", m, w.n), m)
			g.window = w
			g.then = then
			n.guests = append(n.guests, g)
			n.h.after(delay, g.connect)
		}
	}})
}

func (n *namespace) finalActions() []func() {
	return []func(){
		func() {
			for m := 1; m < members; m++ {
				n.apps[0].send(m, 2, 1)
				n.apps[m].send(0, 1, 0)
			}
		},
		n.apps[2].sleep,
		func() {
			if n.h.TTL == week {
				// Only an accepted letter is owed a push. The agent may lose its connection even now:
				// a queue can still hold the Auth of an older one, which then replaces it.
				before := n.h.relay.Pushes()
				n.apps[0].want(question{kind: fPresenceRequest, to: 2, count: 1, then: func() {
					if n.letters[len(n.letters)-1].accepted() {
						n.h.wantPush(before)
					}
				}})
			}
		},
		n.apps[2].wake,
	}
}

// waitingFor describes the first pairing, connection, letter or presence update that is still outstanding, or
// returns "".
func (n *namespace) waitingFor() string {
	for _, g := range n.guests {
		if g.window != nil {
			return g.who + " has no answer to its token"
		}
	}
	for _, s := range n.sessions {
		if s.window != nil && s.verdict == "ok" && !n.noticeLost(s.me) && !n.heardSince(s.me, s.window.asked) && !n.revoked(s.me, s.window.asked, never) {
			return fmt.Sprintf("the agent has not heard that %v has paired", s)
		}
	}
	var online set
	for m, a := range n.apps[:members] {
		in := a.sock.healthy() && a.session.verdict == "ok"
		welcome := m == 0 || n.list.has(m)
		switch {
		case in && !welcome:
			return a.who + " is revoked and still connected"
		case in && (len(a.todo)+len(a.held) > 0 || a.open != nil):
			return a.who + " waits for an answer"
		case in:
			online |= 1 << m
		case welcome && a.asleep == 0 && !n.mayBeRefused(a):
			return a.who + " is not connected"
		}
	}
	for _, l := range n.letters {
		if n.apps[l.to].asleep == 0 && n.owed(l) {
			return fmt.Sprintf("%v was accepted and has not arrived", l)
		}
	}
	for m, a := range n.apps[:members] {
		if online.has(m) && a.view != online {
			return fmt.Sprintf("%s believes that %v are online, but %v are", a.who, a.view, online)
		}
	}
	return ""
}

func (n *namespace) heardSince(member int, since moment) bool {
	return slices.ContainsFunc(n.heard[member], func(a arrival) bool { return a.at > since })
}

// mayBeRefused reports whether the relay has refused a phone on the agent's list for a possibly valid reason:
// the agent revoked the phone during its pairing, or never received ClientPaired. The accessState model checks
// the refusal itself.
func (n *namespace) mayBeRefused(a *app) bool {
	var paired, listed moment
	for _, s := range n.sessions {
		if s.me == a.me && s.window != nil && s.verdict == "ok" {
			paired = s.window.asked
		}
	}
	for _, q := range n.questions {
		if q.kind == fAuthorize {
			listed = q.done
		}
	}
	return a.refused > listed && (n.revoked(a.me, paired, never) || n.noticeLost(a.me))
}
