package scenarios

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/relay"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
)

func (w *world) setAdmission(mode string, admitted ...string) {
	w.Cfg.Limits.Relay.Admission = core.Admission{Modes: core.ParseModes(mode), Admitted: admitted}
	w.Node.SetLimits(w.Cfg.Limits)
}

// newcomer is a device that has not been claimed.
func (w *world) newcomer() *knockpeer.Device {
	r := w.knockRelay()
	dial := r.DialContext
	r.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return dial(ctx, network, address)
	}
	d := knockpeer.NewDevice(r, time.Now())
	w.Secrets.AddToken("a token", d.Token)
	return d
}

func (w *world) wantNotAdmitted(d *knockpeer.Device) {
	w.T.Helper()
	refusal, ok := errors.AsType[*knockpeer.Refusal](d.Claim(w.stepContext()))
	if !ok || refusal.Status != 429 || refusal.Header.Get("Retry-After") != "60" {
		w.T.Errorf("the claim is answered with %v, want 429 and to wait a minute", refusal)
	}
}

// A new device is refused until the operator admits it; devices that are claimed, and their
// clients, are unaffected.
func TestAdmission(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		w.setAdmission("ask")
		d := w.newcomer()
		w.wantNotAdmitted(d)
		w.wantNotAdmitted(d)
		all, err := w.operator().Asking(t.Context())
		if err != nil || len(all) != 1 || all[0].ID != "agentknock/"+d.ID || all[0].Times != 2 {
			t.Errorf("Asking = %+v, %v, want the new device with 2 attempts", all, err)
		}
		device.client(deviceConn)
		device.dial(m)
		w.must(device.peer.Claim(w.stepContext())) // again
		if _, err := w.operator().Admit(t.Context(), admin.Request{ID: d.ID[:20]}); err != nil {
			t.Fatal(err)
		}
		w.must(d.Claim(w.stepContext()))

		listed, never := w.newcomer(), w.newcomer()
		w.setAdmission("list", "agentknock/"+listed.ID)
		w.wantNotAdmitted(never)
		w.must(listed.Claim(w.stepContext()))
		if all, err = w.operator().Asking(t.Context()); err != nil || len(all) > 0 {
			t.Errorf("Asking = %+v, %v, want none", all, err)
		}
		w.setAdmission("open")
		w.must(never.Claim(w.stepContext()))
	})
}

func TestModeOfSkaldOpensNoOtherProtocol(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		for _, mode := range []string{"skald=ask", "skald=open"} {
			w.setAdmission(mode)
			w.wantNotAdmitted(w.newcomer())
		}
	})
}

func TestAdmissionOfADeviceThatIsSuspendedBeforeItsClaim(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("ask")
		d := w.newcomer()
		r := admin.Request{ID: "agentknock/" + d.ID}
		a := w.operator()
		_, err := a.Admit(t.Context(), r)
		w.must(err)
		_, err = a.Suspend(t.Context(), r)
		w.must(err)
		w.wantNotAdmitted(d)
		_, err = a.Resume(t.Context(), r)
		w.must(err)
		w.must(d.Claim(w.stepContext()))
	})
}

// The suspension comes after the claim has passed admission control, and before it has created the device.
func TestAdmissionOfADeviceThatIsSuspendedDuringItsClaim(t *testing.T) {
	var beforeTransaction atomic.Pointer[func()]
	interleave := func(c *standalone.Config) {
		c.WrapCore = func(o *relay.Options) {
			o.Table = &faulty.Table{Table: o.Table, Around: func(s faulty.Step, do func() error) error {
				if s.Call == faulty.Transact {
					if f := beforeTransaction.Swap(nil); f != nil {
						(*f)()
					}
				}
				return do()
			}}
		}
	}
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("ask")
		d := w.newcomer()
		r := admin.Request{ID: "agentknock/" + d.ID}
		a := w.operator()
		_, err := a.Admit(t.Context(), r)
		w.must(err)
		suspend := func() {
			if _, err := a.Suspend(t.Context(), r); err != nil {
				t.Errorf("Suspend = %v, want nil", err)
			}
		}
		beforeTransaction.Store(&suspend)
		w.wantNotAdmitted(d)
	}, interleave)
}
