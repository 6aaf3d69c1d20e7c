package wiring_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// Each call of a request to the table fails in turn, before its effect and after it.
func TestAFailedRequestCanBeRepeated(t *testing.T) {
	shortform.Skip(t)
	for _, do := range []string{"admit", "suspend", "resume", "forget"} {
		for _, takesEffect := range []bool{false, true} {
			for step, struck := int64(1), true; struck; step++ {
				struck = false // a fatal error ends the loop
				synctest.Test(t, func(t *testing.T) { struck = failAndRepeat(t, do, step, takesEffect) })
			}
		}
	}
}

// failAndRepeat reports whether the request has made as many calls as step.
func failAndRepeat(t *testing.T, do string, step int64, takesEffect bool) (struck bool) {
	var countdown atomic.Int64
	h := openInBubble(t, inprocess.Options{NoSchedule: true, OnCall: func(_ context.Context, c inprocess.Call, call func() error) error {
		if c.Process.Function != wiring.Control || c.Service != inprocess.ServiceTable || countdown.Add(-1) != 0 {
			return call()
		}
		if takesEffect && call() == nil {
			return errors.New("the answer was lost")
		}
		return table.ErrBusy
	}})
	key, phone := newIdentity("agent"), newIdentity("phone")
	id := skald.Group(key.Namespace())
	h.controlOne(wiring.Control, "admit", id)
	agent := h.agent(key)
	h.pair(agent, phone)
	agent.message(phone, "it waits for the phone", false)
	agent.ws.CloseRead(t.Context())
	time.Sleep(time.Second)
	if do == "resume" {
		h.controlOne(wiring.Control, "suspend", id)
	}

	countdown.Store(step)
	out, err := h.Stack.Invoke(wiring.Control, fmt.Appendf(nil, `{"do":%q,"ids":[%q]}`, do, id))
	struck = countdown.Swap(0) <= 0
	scenario := fmt.Sprintf("%s with call %d failing (with its effect: %t)", do, step, takesEffect)
	if (err != nil && admin.FailureOf(err).Code != admin.CodeFailed) || strings.Contains(string(out), `"code"`) {
		t.Errorf("%s = %s, %v, want success or the code failed", scenario, out, err)
	}
	if err != nil {
		h.controlOne(wiring.Control, do, id)
	}
	time.Sleep(3 * time.Second) // the records of connections end with their disconnects
	g := h.controlOne(wiring.Reader, "show", id)
	isErased := g.Code == admin.CodeUnknownID
	if g.Suspended != (do == "suspend") || isErased != (do == "forget") || (g.Suspended && g.Connections > 0) {
		t.Errorf("after %s and a repeat, show = %+v", scenario, g)
	}
	must(t, h.Table.(*mem.Table).Scan(t.Context(), func(it table.Item) error {
		isOfCustomer := strings.Contains(fmt.Sprint(it), key.Namespace().Hex()) || inprocess.KindOf(it.Key) == "message"
		if isErased && isOfCustomer {
			t.Errorf("after %s and a repeat, the item %v is left", scenario, it.Key)
		}
		return nil
	}))
	return struck
}
