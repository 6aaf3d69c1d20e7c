//go:build linux && strangers

package strangers

import (
	"context"
	"net/http"
	"net/http/httptest"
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
		var h group
		handle := h.eventHandler("the agent", nil)
		handle(t.Context(), skald.Connected{})
		handle(t.Context(), skald.Disconnected{Err: err})
		if len(h.faults) != 1 {
			t.Errorf("status %d (%v) gives the faults %q, want one", status, err, h.faults)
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
