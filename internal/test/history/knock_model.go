package history

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
)

// This file has the two models against which Agentknock histories are checked for linearizability: the state
// of an exchange (a request, its response and its completion), and the state of a client.

// moves is a bit set of an exchange's state transitions. A peer "offers" a move by sending the frame that asks
// for it. Peers repeat frames, and acks get no answer, so the model lets the relay make a move at any time
// after its first offer. The relay's frames show which moves it must have made by then.
type moves uint8

const (
	publish moves = 1 << 0 // shifted by the kind
	accept  moves = 1 << 3 // shifted by the kind
	expire  moves = 1 << 6
)

// The states of a message.
const (
	absent    = "absent"
	accepted  = "accepted"
	delivered = "delivered"
	discarded = "discarded"
)

// progress is the model of an exchange.
type progress struct {
	exchange string // "" before the request
	message  [3]string
	offered  moves
}

// after returns the state after one move. A move that is not possible in p changes nothing.
func (p progress) after(move moves) progress {
	m := &p.message
	discard := func(kinds ...int) {
		for _, kind := range kinds {
			if m[kind] == accepted {
				m[kind] = discarded
			}
		}
	}
	switch {
	case move == publish<<request && p.exchange == "":
		p.exchange = "open"
		m[request] = accepted
	case move == publish<<response && p.exchange == "open" && m[response] == absent:
		m[request] = delivered
		m[response] = accepted
	case move == publish<<response && p.exchange == "closing" && m[response] == absent:
		m[request] = delivered
		m[response] = discarded
	case move == publish<<completion && p.exchange == "open":
		discard(response)
		p.exchange = "closing"
		m[completion] = accepted
	case move == accept<<request && m[request] == accepted:
		m[request] = delivered
	case move == accept<<response && m[response] == accepted:
		m[response] = delivered
	case move == accept<<completion && p.exchange == "closing":
		p.exchange = "settled"
		m[request] = delivered
		m[completion] = delivered
	case move == expire && (p.exchange == "open" || p.exchange == "closing"):
		discard(request, response, completion)
		p.exchange = "expired"
	}
	return p
}

// seen returns the model step for an observation: all states that the offered moves can reach and
// that satisfy fits.
func seen(fits func(progress) bool) func(progress) []progress {
	return func(p progress) []progress {
		all := []progress{p}
		for i := 0; i < len(all); i++ {
			for move := publish; move <= expire; move <<= 1 {
				if next := all[i].after(move & p.offered); !slices.Contains(all, next) {
					all = append(all, next)
				}
			}
		}
		return slices.DeleteFunc(all, func(p progress) bool { return !fits(p) })
	}
}

func offer(at moment, move moves) op[progress] {
	return op[progress]{at, at, fmt.Sprintf("offer %07b", move), func(p progress) []progress {
		p.offered |= move
		return []progress{p}
	}}
}

func (e *exchange) offer(move moves) {
	if e.offered&move == 0 {
		e.offered = e.offered | move
		e.ops = append(e.ops, offer(e.h.now(), move))
	}
}

// observe records a frame from the relay as a constraint on the exchange's state, for the linearizability check.
func (e *exchange) observe(s *socket, f knockFrame) {
	kind := max(0, slices.Index(kinds, f.Kind))
	l := e.socketLog(s)
	call := s.dialled
	var fits func(progress) bool
	switch f.Type {
	case "ack":
		e.acked[kind] = true
		call = l.sent[kind]
		fits = func(p progress) bool {
			return p.message[kind] != absent || (kind == completion && p.exchange == "expired")
		}
	case "receipt":
		if l.sent[kind] != 0 && !e.acked[kind] && len(e.payloads[kind]) == 1 {
			e.h.failUnless(s.denied(), earlyReceipt,
				"order", "%v gets the receipt of %s before the ack", s, e.id)
		}
		fits = func(p progress) bool { return p.message[kind] == delivered }
	case "message":
		e.winner[kind] = cmp.Or(e.winner[kind], string(f.Payload))
		if string(f.Payload) != e.winner[kind] || !slices.Contains(e.payloads[kind], e.winner[kind]) || f.Client != e.client.id {
			e.h.fail("bytes", "%v gets a %s of %s that is not the first one accepted", s, f.Kind, e.id)
		}
		if e.h.House == Cloud {
			call -= functionTime // a function posts what it has read; duplicates are normal
		}
		fits = func(p progress) bool { return p.message[kind] == accepted }
	case "state":
		l.answered = true
		call = max(call, l.resumed)
		acksBeforeResume := l.acksBeforeResume(s)
		fits = func(p progress) bool {
			for kind, state := range p.message {
				if state == accepted && acksBeforeResume&(accept<<kind) != 0 {
					return false
				}
			}
			return p.exchange == f.Exchange && p.message == [3]string{f.Request, f.Response, f.Completion}
		}
	case "inactive":
		l.answered = true
		e.acked[response] = true
		fits = func(p progress) bool {
			return p.exchange != "open" && (p.offered&expire != 0 || (kind == response && p.exchange != ""))
		}
	default:
		return
	}
	text := fmt.Sprintf("%v %s %s%s %s %s %s", s, f.Type, f.Kind, f.Exchange, f.Request, f.Response, f.Completion)
	e.ops = append(e.ops, op[progress]{call, e.h.now(), text, seen(fits)})
}

// clientState is the model of a client's state.
type clientState struct {
	state string
	since moment // when the device asked for it: what it asked earlier must not undo it
}

// upgrade is the answer to a client's connection, which shows the state of that client.
type upgrade struct {
	call, done moment
	socket     string
	status     int // 0: accepted
}

// admitted notes what an upgrade says about the client.
func (e *exchange) admitted(s *socket) {
	if e.id != e.client.id {
		e.client.upgrades = append(e.client.upgrades, upgrade{s.dialled, e.h.now(), s.name, s.status})
	}
}

func (u upgrade) step(c clientState) []clientState {
	if c.state == "suspended" {
		return only(u.status == http.StatusForbidden, c)
	}
	return only((u.status == 0) == (c.state == "active"), c)
}

// impliedBy reports that another upgrade got the same answer within the time of u. Any order that explains
// that one explains u too, so u can be left out. The search is exponential in the upgrades of a burst.
func (u upgrade) impliedBy(other upgrade) bool {
	return other.status == u.status && other.call > u.call && other.done < u.done
}

func (s *stateChange) step(c clientState) (next []clientState) {
	if s.done == never {
		next = append(next, c)
	}
	if s.call > c.since {
		next = append(next, clientState{s.state, s.call})
	}
	return next
}

func (k *knockWorkload) check() {
	for _, c := range k.clients {
		var ops []op[clientState]
		for _, u := range c.upgrades {
			if !slices.ContainsFunc(c.upgrades, u.impliedBy) {
				ops = append(ops, op[clientState]{u.call, u.done, fmt.Sprintf("%s status %d", u.socket, u.status), u.step})
			}
		}
		// An unanswered change can take effect only until a later change is answered.
		over := never
		for _, s := range slices.Backward(c.sets) {
			over = min(over, s.done)
			ops = append(ops, op[clientState]{s.call, over, "set " + s.state, s.step})
		}
		linearize(k.h, "client states", c.id, clientState{state: "pending"}, ops)
	}
	for _, e := range k.exchanges {
		if e.unwanted {
			e.ops = append(e.ops, offer(k.h.ready, expire))
		}
		for _, s := range e.client.sets {
			if s.state != "revoked" {
				continue
			}
			e.ops = append(e.ops, offer(s.call, expire))
			if s.done != never {
				e.ops = append(e.ops, op[progress]{s.call, s.done, "revoked", seen(func(p progress) bool { return p.after(expire) == p })})
			}
		}
		linearize(k.h, "exchanges", e.id, progress{message: [3]string{absent, absent, absent}}, e.ops)
	}
}
