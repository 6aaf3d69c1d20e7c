//go:build linux && strangers

package strangers

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/chaos"
	"blindpost/internal/util/port"
	"blindpost/shared/client/skald"
)

// These tests show that the checks of TestStrangers can fail.

func TestARefusedUpgradeIsAFault(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer server.Close()
		_, err := skald.Dial(t.Context(), "wss://"+server.Listener.Addr().String(), skald.DialOptions{HTTPClient: server.Client()})
		h := group{ledger: chaos.NewLedger()}
		handle := h.eventHandler("the agent", nil)
		handle(t.Context(), skald.Connected{})
		handle(t.Context(), skald.Disconnected{Err: err})
		if _, faults := h.ledger.Audit(); len(faults) != 1 {
			t.Errorf("status %d (%v) gives the faults %q, want one", status, err, faults)
		}
	}
}

// An agent sends three messages, and its phone gets those with the given numbers. It reconnects before each.
func TestEachMessageMustArriveOnceAndInOrder(t *testing.T) {
	for _, tt := range []struct {
		name    string
		arrives []int
		want    string // in the first fault; empty if there must be none
	}{
		{"all is well", []int{1, 2, 3}, ""},
		{"one in the middle is lost", []int{1, 3}, "message 2 from 0 to 1 was accepted and is lost"},
		{"the last is lost", []int{1, 2}, "message 3 from 0 to 1 was accepted and is lost"},
		{"one comes twice", []int{1, 2, 2, 3}, "message 2 from 0 to 1 comes after number 2"},
		{"one overtakes", []int{1, 3, 2}, "message 2 from 0 to 1 comes after number 3"},
		{"one was never sent", []int{1, 2, 3, 4}, "message 4 from 0 to 1 was never sent"},
	} {
		for _, live := range []bool{false, true} {
			h := group{ledger: chaos.NewLedger()}
			p := &phone{id: 1}
			for range 3 {
				h.next(p, live)
			}
			handle := h.eventHandler("the phone", p)
			for _, n := range tt.arrives {
				handle(t.Context(), skald.Connected{})
				handle(t.Context(), skald.Message{Payload: skald.Payload{Body: fmt.Appendf(nil, `{"n":%d}`, n)}, Live: live})
			}
			_, faults := h.ledger.Audit()
			switch {
			case tt.want == "" && len(faults) > 0:
				t.Errorf("%s, live %v: Audit found %q, want no fault", tt.name, live, faults)
			case tt.want != "" && (len(faults) == 0 || !strings.Contains(faults[0], tt.want)):
				t.Errorf("%s, live %v: Audit found %q, want %q first", tt.name, live, faults, tt.want)
			}
		}
	}
}

func TestAFloodThatCannotConnectFails(t *testing.T) {
	absent := &chaos.Relay{Address: port.Reserve(t), TLS: chaos.ClientTLS(nil)}
	for _, f := range floods {
		ctx, stop := context.WithCancel(t.Context())
		run := &floodRun{relay: absent, flood: f}
		run.addresses = 1
		run.each = 1
		run.pause = time.Millisecond
		run.once = func(ctx context.Context, s *floodClient) error {
			defer stop()
			return f.once(ctx, s)
		}
		run.run(ctx)
		if got := run.tally(); got.Refused == 0 || got.check() == nil {
			t.Errorf("without a relay the tally is %+v, want a refusal and a failed check", got)
		}
	}
}
