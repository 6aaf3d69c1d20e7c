package sim

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/table"
)

var kinds = [...]string{peer.Request, peer.Response, peer.Completion}

// storedExchange is an exchange as decoded from its item in the table.
type storedExchange struct {
	id, client string
	address    string // of an initial pairing
	phase      int64
	stateOf    map[string]int64 // state of each message
	sizes      map[string]int64
	seq        int64
	version    int64
	deadline   time.Time
	// late says that the relay has marked the exchange's message as late.
	late bool
	// began is the step at which it was first written.
	began int
	// since is the step at which a message was accepted.
	since map[string]int
	// lapsed says that the deadline had passed before the clock was set back. The expired items are
	// then visible again, unless the table has already deleted them.
	lapsed bool
	// answered says that a response was stored, also if the relay has forgotten that.
	answered bool
	// lateUntil is the last step at which a change took the mark of a late message away.
	lateUntil int
}

// The first group are the stored phases of an exchange. It is closing once the client has sent its
// completion, and settled once the device has acknowledged that. The second group are the states of
// one message, which is accepted while it waits in the relay.
const (
	open    = 1
	closing = 2
	settled = 3
	expired = 4

	absent    = 0
	accepted  = 1
	delivered = 2
	discarded = 3
)

func (x *storedExchange) live() bool { return x.phase == open || x.phase == closing }

// lasts reports whether the exchange is live at now, and has never expired.
func (x *storedExchange) lasts(now time.Time) bool {
	return x.live() && now.Before(x.deadline) && !x.lapsed
}

// waits reports whether a message waits for its recipient, at a time.
func (x *storedExchange) waits(kind string, now time.Time) bool {
	return x.lasts(now) && x.stateOf[kind] == accepted
}

func (x *storedExchange) bytes() (n int64) {
	for _, size := range x.sizes {
		n += size
	}
	return n
}

func (x *storedExchange) String() string {
	return fmt.Sprintf("%s: phase %d, request %d, response %d, completion %d, version %d, sizes %v", x.id, x.phase,
		x.stateOf[peer.Request], x.stateOf[peer.Response], x.stateOf[peer.Completion], x.version, x.sizes)
}

// valid lists, for each phase, the states that the specification allows for the request, the
// response and the completion.
var valid = map[int64][3][]int64{
	0:       {{absent}, {absent}, {absent}},
	open:    {{accepted, delivered}, {absent, accepted, delivered}, {absent}},
	closing: {{accepted, delivered}, {absent, delivered, discarded}, {accepted}},
	settled: {{delivered}, {absent, delivered, discarded}, {delivered}},
	expired: {{delivered, discarded}, {absent, delivered, discarded}, {absent, discarded}},
}

// isValid checks a combination, and that a response implies that the request was
// delivered.
func isValid(phase, request, response, completion int64) bool {
	v, ok := valid[phase]
	for i, state := range []int64{request, response, completion} {
		found := false
		for _, s := range v[i] {
			found = found || s == state
		}
		ok = ok && found
	}
	return ok && (response == absent || request == delivered)
}

// exchangeWritten checks a write to an exchange's item against its previous state, and records it.
func (s *store) exchangeWritten(t *engine.Task, o *table.Op) {
	e := s.w.e
	k := o.Key
	it, ok := e.Peek(k)
	a := it.Attrs
	switch {
	case ok:
	case o.Action == table.Put && e.SetSince(t.Start): // it has expired already
		a = o.Set
	default:
		e.Violate(propStates, "%v deletes an exchange", t)
		return
	}
	if _, fence := a["fe"]; fence { // a fence is a placeholder, written by a resume that found no exchange
		if x := s.exchanges[strings.TrimPrefix(k.Sort, exchangeSort)]; x != nil && x.lasts(e.Now()) {
			e.Violate(propStates, "%v puts a fence in the place of %v", t, x)
		}
		return
	}
	x := &storedExchange{
		id: strings.TrimPrefix(k.Sort, exchangeSort), client: a["c"].Str(), address: a["ad"].Str(), phase: a["ph"].Num(), seq: a["q"].Num(),
		version: a["v"].Num(), late: a["bh"].Num() == 1, deadline: time.UnixMilli(a["dl"].Num()), since: map[string]int{}, sizes: map[string]int64{},
		stateOf: map[string]int64{peer.Request: a["rq"].Num(), peer.Response: a["rs"].Num(), peer.Completion: a["cp"].Num()},
	}
	for _, kind := range kinds {
		if v, ok := a["z."+kind]; ok {
			x.sizes[kind] = v.Num()
		}
	}
	if !isValid(x.phase, x.stateOf[peer.Request], x.stateOf[peer.Response], x.stateOf[peer.Completion]) {
		e.Violate(propStates, "%v writes an invalid combination of states: %v", t, x)
	}
	x.lapsed = !ok
	x.began = e.Step
	before := s.exchanges[x.id]
	if before != nil && before.lapsed {
		if x.version == 0 {
			s.forget(x.id)
			before = nil
		} else {
			x.lapsed = true
		}
	}
	x.answered = x.stateOf[peer.Response] != absent || (before != nil && before.answered)
	s.exchanges[x.id] = x
	for _, kind := range kinds {
		if x.stateOf[kind] == accepted {
			x.since[kind] = e.Step
		}
		if _, has := x.sizes[kind]; has != (x.live() && x.stateOf[kind] == accepted) {
			e.Violate(propStates, "%v: the sizes are not those of what waits: %v", t, x)
		}
	}
	if before == nil {
		if x.version != 0 {
			e.Violate(propStates, "%v begins an exchange at version %d", t, x.version)
		}
		return
	}
	x.began = before.began
	x.lateUntil = before.lateUntil
	if before.late {
		x.lateUntil = e.Step
	}
	// From here on, check that the write only moves the exchange forward.
	for _, kind := range kinds {
		if before.stateOf[kind] == accepted && x.stateOf[kind] == accepted {
			x.since[kind] = before.since[kind]
		}
		regressed := x.stateOf[kind] < before.stateOf[kind] || (before.stateOf[kind] == delivered && x.stateOf[kind] != delivered)
		if x.phase != 0 && regressed {
			e.Violate(propStates, "%v: the %s goes back: %v, then %v", t, kind, before, x)
		}
	}
	unchanged := before.phase == x.phase && maps.Equal(before.stateOf, x.stateOf)
	switch {
	case x.address != "" && unchanged && x.deadline.After(before.deadline):
		e.Violate(propStates, "%v keeps a pairing open in which nothing has happened: %v", t, x)
	case unchanged && x.deadline.After(before.deadline) && t.Socket != nil && connectionOf(t.Socket).client == nil:
		e.Violate(propStates, "%v renews an exchange for a device that has changed nothing: %v", t, x)
	case x.client != before.client || x.seq != before.seq:
		e.Violate(propStates, "%v begins an exchange again: %v, then %v", t, before, x)
	case x.version != before.version+1:
		e.Violate(propStates, "%v overwrites what it has not read: %v, then %v", t, before, x)
	case x.live() && !before.live():
		e.Violate(propStates, "%v revives an exchange: %v, then %v", t, before, x)
	case (x.phase != 0 && x.phase < before.phase) || (before.phase == 0 && x.phase != 0):
		e.Violate(propStates, "%v: the exchange goes back: %v, then %v", t, before, x)
	case x.live() && !e.Now().Before(before.deadline) && !e.SetSince(t.Start):
		e.Violate(propStates, "%v revives an exchange after its deadline: %v, then %v", t, before, x)
	}
}

// forget resets the model of an exchange whose id is reused after the table has deleted its items.
func (s *store) forget(id string) {
	for k := range s.payloads {
		if strings.HasPrefix(k.Sort, payloadSort+id+"/") {
			delete(s.payloads, k)
		}
	}
	x := s.w.exchanges[id]
	clear(x.received)
	x.idReused = true
}
