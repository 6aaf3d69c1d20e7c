package sim

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
)

// This file has the calls that a simulated device makes over HTTP.

func (d *device) registerPush() {
	d.push = true
	d.pushBad = false
	d.counted++
	d.call("push", fmt.Sprintf(`{"fid":"%s-%d"}`, fidMark, d.world.next()))
}

// call calls one of the device's HTTP endpoints, and retries after a crash or a server error.
func (d *device) call(verb, body string) {
	w := d.world
	d.calling++
	w.e.Call(verb, func(ctx context.Context, in engine.Instance) (any, error) {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/device/"+d.id+"/"+verb, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+d.token)
		r.Header.Set("Content-Type", "application/json")
		rec := httptest.NewRecorder()
		in.Dialect.(http.Handler).ServeHTTP(rec, r)
		return rec.Code, nil
	}, func(t *engine.Task) {
		status, _ := t.Result.(int)
		switch {
		case w.e.Failed():
		case t.Killed || status >= 500:
			d.retryCall(t, verb, body)
			return
		case status != http.StatusOK:
			w.e.Violate(propAdmission, "%v: %s is answered with %d", d, verb, status)
		default:
			d.checkWithdrawn(verb)
		}
		d.calling--
	})
}

// checkWithdrawn checks that turning pairing off, or changing the address, has ended the affected
// pairings that the device has not acknowledged. It checks nothing while another call is under way.
func (d *device) checkWithdrawn(verb string) {
	w := d.world
	if d.calling > 1 {
		return
	}
	it, _ := w.e.Peek(memberKey(d))
	for _, x := range w.store.exchanges {
		c := w.store.client(x.client)
		if x.address == "" || c == nil || c.device != d || !x.waits(peer.Request, w.e.Now()) {
			continue
		}
		off := verb == "pairing" && it.Attrs["x.pairing"].Num() == 0
		moved := verb == "address" && it.Attrs["x.address"].Str() != x.address
		if off || moved {
			w.e.Violate(propStates, "%v no longer accepts the pairing %v, which is still open", d, x)
		}
	}
}

// retryCall repeats a call, once the relay runs again.
func (d *device) retryCall(_ *engine.Task, verb, body string) {
	d.world.e.Soon(func() {
		d.calling--
		d.call(verb, body)
	})
}
