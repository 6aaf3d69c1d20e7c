package engine

import (
	"encoding/json"
	"slices"
	"testing"
)

// frontOnly is a world without a relay. It notes what the front tells it.
type frontOnly struct {
	World
	refused []any
}

func (w *frontOnly) Refused(_ *Socket, about any) { w.refused = append(w.refused, about) }
func (w *frontOnly) Ended(*Socket)                {}

// burst sends the numbers below n over an open connection of the functions.
func burst(seed uint64, d Dispatch, n int) (*Socket, *frontOnly) {
	w := &frontOnly{}
	e := New(seed, func(*Engine) World { return w })
	e.Plan = Plan{Mode: Functions, Dispatch: d}
	k := &Socket{engine: e, ID: "c1", open: true, attached: true}
	for i := range n {
		k.SendAbout(nil, true, i)
	}
	return k, w
}

func TestDispatchReachesEveryOrder(t *testing.T) {
	orders := map[[3]any]bool{}
	for seed := range uint64(200) {
		k, _ := burst(seed, Dispatch{Reorder: 500}, 3)
		order := [3]any(k.Waiting())
		orders[order] = true
		if k.Overtook() == (order == [3]any{0, 1, 2}) {
			t.Fatalf("seed %d: the order is %v, and Overtook says %t; want true exactly if the order has changed", seed, order, k.Overtook())
		}
	}
	if len(orders) != 6 {
		t.Errorf("three frames came in %d orders, want 6", len(orders))
	}
}

func TestDispatchDoesNotOvertakeAHandler(t *testing.T) {
	k, _ := burst(1, Dispatch{Reorder: 1000}, 1)
	k.inbound[0].attempts = 1
	k.SendAbout(nil, true, 1)
	if got := k.Waiting(); !slices.Equal(got, []any{0, 1}) {
		t.Errorf("Waiting() = %v, want [0 1]", got)
	}
}

func TestDispatchAnswersWithAnErrorFrame(t *testing.T) {
	for _, c := range []struct {
		d               Dispatch
		queued, refused int
	}{{Dispatch{Refuse: 1000}, 0, 1}, {Dispatch{Ambiguous: 1000}, 1, 0}} {
		k, w := burst(1, c.d, 1)
		if k.Queued() != c.queued || len(w.refused) != c.refused || len(k.outbound) != 1 || !k.Open() {
			t.Fatalf("%+v: %d queued, %d refused, %d answers, open %t; want %d queued, %d refused, one answer and an open connection", c.d, k.Queued(), len(w.refused), len(k.outbound), k.Open(), c.queued, c.refused)
		}
		var body map[string]string
		if f := k.outbound[0]; json.Unmarshal(f.Data, &body) != nil || body["message"] == "" || body["connectionId"] != "c1" || !f.Text || !f.GatewayError {
			t.Errorf("%+v: the answer is %+v, want the gateway's JSON error frame for c1", c.d, f)
		}
	}
}

func TestDisconnectOvertakesAFrame(t *testing.T) {
	k, _ := burst(1, Dispatch{PastEnd: 1000}, 1)
	e := k.engine
	e.list = []*Socket{k}
	k.HangUp()
	e.calm = true
	for _, want := range []choiceKind{doDisconnect, doHandle} {
		e.listChoices()
		if len(e.choices) != 1 || e.choices[0].kind != want {
			t.Fatalf("the choices are %+v, want one of kind %d", e.choices, want)
		}
		k.disconnected = true
	}
}

func TestSerialFrontDrawsNoDispatch(t *testing.T) {
	for seed := range uint64(20) {
		for _, serial := range []bool{false, true} {
			e := newEngine(seed, &Options{Serial: serial, World: func(e *Engine) World { e.DispatchConcurrently(); return &frontOnly{} }}, nil)
			if got, want := e.Plan.Dispatch != (Dispatch{}), !serial && e.Plan.Mode == Functions; got != want {
				t.Errorf("seed %d, %v, serial %t: Plan.Dispatch = %+v, want concurrent dispatch: %t", seed, e.Plan.Mode, serial, e.Plan.Dispatch, want)
			}
		}
	}
}
