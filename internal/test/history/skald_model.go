package history

import (
	"fmt"
	"math/bits"
	"slices"
	"time"
)

// This file has the models against which Skald histories are checked for linearizability: who may connect, and
// who is online. Each operation takes effect between its request (call) and its answer (done). Its step
// function returns the possible next states, or none if the answer contradicts the state.

// accessState is the model of the pairing window and the authorised list.
type accessState struct {
	pending, authorised set
	window, usedBy      int
	// When the agent asked for the list and for the window that are in force. What it asked
	// earlier, on a connection that it has replaced, must not undo them.
	listOf, windowOf moment
}

func (n *namespace) check() {
	n.checkMail()
	n.checkPairedNoticeOnce(1)
	n.checkPairedNoticeOnce(2)
	var ops []op[accessState]
	if n.expired != 0 {
		ops = append(ops, op[accessState]{n.expired, n.expired, "expired", func(accessState) []accessState { return []accessState{{}} }})
	}
	for _, q := range n.questions {
		ops = append(ops, n.opsOf(q)...)
	}
	for _, s := range n.sessions {
		n.checkSilence(s)
		text := fmt.Sprintf("%v Auth: %s", s, s.verdict)
		if s.window != nil {
			ops = append(ops, op[accessState]{s.call, s.done, text, s.pair(n.mayHavePaired(s))})
		} else if s.me != 0 && s.verdict != "" {
			ops = append(ops, op[accessState]{s.call, s.done, text, func(d accessState) []accessState { return only(d.authorised.has(s.me) == (s.verdict == "ok"), d) }})
		}
	}
	linearize(n.h, "tokens and list", "the namespace", accessState{}, ops)
	for m := range members {
		n.checkPresence(m)
	}
}

// latestEffect returns the time after which a question can have no effect: that of its answer, or of the
// answer to its repeat.
func (n *namespace) latestEffect(q *question) moment {
	if q.done == never {
		for _, later := range n.questions {
			if later.call > q.call && later.kind == q.kind && later.done != never {
				return later.done
			}
		}
	}
	return q.done
}

// opsOf returns the model's operations for a request. An unanswered or repeated request may or may not take
// effect.
func (n *namespace) opsOf(q *question) (ops []op[accessState]) {
	text := fmt.Sprint(q.on, " ", q, q.refusals)
	if q.kind == fPresenceRequest {
		if q.count == 0 || q.to == 0 || q.done == never {
			return nil
		}
		return []op[accessState]{{q.call, q.done, text, func(d accessState) []accessState {
			return only(d.authorised.has(q.to) != slices.Contains(q.refusals, "not_found"), d)
		}}}
	}
	if q.done == never || n.h.repeats() || q.sends > 1 {
		ops = append(ops, op[accessState]{q.call, n.latestEffect(q), "perhaps " + text, func(d accessState) []accessState { return []accessState{q.apply(d), d} }})
	}
	if q.done != never {
		ops = append(ops, op[accessState]{q.call, q.done, fmt.Sprint(text, ": ", q.answer.numbers[1]), func(d accessState) []accessState {
			next := q.apply(d)
			return only(q.kind != fAuthorize || int(q.answer.numbers[1]) == bits.OnesCount8(uint8(next.authorised)), next)
		}})
	}
	return ops
}

func (q *question) apply(d accessState) accessState {
	switch {
	case q.kind == fAuthorize && q.call >= d.listOf:
		d.authorised = (d.authorised | d.pending) & q.list
		d.pending = d.pending &^ q.list
		d.listOf = q.call
	case q.kind == fPairingStart && q.call >= d.windowOf:
		d.windowOf = q.call
		if d.window != q.window.n {
			d.window = q.window.n
			d.usedBy = 0
		}
	case q.kind == fPairingStop && q.call >= d.windowOf:
		d.window = 0
		d.usedBy = 0
		d.windowOf = q.call
	}
	return d
}

// pair returns the model step of an Auth with a pairing token.
func (s *session) pair(mayHavePaired bool) func(accessState) []accessState {
	return func(d accessState) []accessState { return s.afterPairing(d, mayHavePaired) }
}

// afterPairing returns the states that can follow a pairing attempt: d itself if the attempt may have had no
// effect, and the state with a used token if it may have succeeded. Expiry has a tolerance of one second.
func (s *session) afterPairing(d accessState, mayHavePaired bool) (next []accessState) {
	w := s.window
	shifted := s.h.has(Clock)
	mayBeOver := shifted || s.done > w.asked+w.ttl-time.Second
	isOver := !shifted && s.call > w.ready+w.ttl+time.Second
	open := d.window == w.n && !isOver
	again := d.window == w.n && d.usedBy == s.me // the phone has lost the first answer
	if s.verdict == "" || again || (s.verdict != "ok" && (!open || d.usedBy != 0 || mayBeOver)) {
		next = append(next, d)
	}
	if mayHavePaired && open && (d.usedBy == 0 || again) {
		d.usedBy = s.me
		d.pending = d.pending | 1<<s.me
		d.authorised = d.authorised &^ (1 << s.me)
		next = append(next, d)
	}
	return next
}

// sighting is what a PresenceList or a PresenceEvent says about one member.
type sighting struct {
	by         *session
	member     int
	online     bool
	call, done moment
}

// presence is the model of one member. No answer tells when the relay sees the end of a
// connection, so the end may come at any time after the connection has last worked.
type presence struct {
	on        *session // nil: offline
	maybeGone bool     // the relay may have noticed the end of that connection
	unsure    int      // Auths without an answer
}

func (n *namespace) checkPresence(member int) {
	var ops []op[presence]
	for _, s := range n.sessions {
		switch {
		case s.me != member || s.window != nil:
		case s.verdict == "" || (s.verdict != "ok" && n.h.repeats()): // a refused Auth may be handled again
			ops = append(ops, op[presence]{s.call, s.call, s.name + " may join", func(p presence) []presence {
				p.unsure++
				return []presence{p}
			}})
		case s.verdict == "ok":
			ops = append(ops, op[presence]{s.call, s.done, s.name + " joins", func(p presence) []presence {
				p.on = s
				p.maybeGone = s.alive == 0
				return []presence{p}
			}})
			if s.alive != 0 && !s.healthy() {
				ops = append(ops, op[presence]{s.alive, s.alive, s.name + " may end", func(p presence) []presence {
					p.maybeGone = p.maybeGone || p.on == s
					return []presence{p}
				}})
			}
		}
	}
	for _, s := range n.sightings {
		if s.member == member && s.by.me != member {
			ops = append(ops, op[presence]{s.call, s.done, fmt.Sprintf("%v sees online %v", s.by, s.online), s.step})
		}
	}
	linearize(n.h, "presence", n.apps[member].who, presence{}, ops)
}

func (s sighting) step(p presence) []presence {
	switch {
	case s.online == (p.on != nil):
		return []presence{p}
	case s.online:
		return only(p.unsure > 0, presence{on: s.by, maybeGone: true, unsure: p.unsure - 1})
	}
	return only(p.maybeGone, presence{unsure: p.unsure})
}
