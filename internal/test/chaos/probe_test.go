package chaos

import (
	"context"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/suite"
	"blindpost/shared/dialect/skald/skaldpb"
)

// These tests show that the checks of a probe can fail.

// idleProbe returns a probe that sends nothing, and whose agent is not connected.
func idleProbe(t *testing.T, r *Relay) *probe {
	s := scenarioOf(t, r, newPayloadCodec(), suite.NewSecrets())
	agent := s.register(s.members.newAgent())
	return &probe{s: s, agent: &peer{m: agent}, visitor: s.register(s.members.newPhone(agent)), sent: make(map[uint32]time.Time)}
}

// The visitor may try again after its transport broke, but the relay may not refuse it.
func TestARefusedUpgradeIsAFault(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var refused atomic.Bool
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if refused.Swap(true) {
				stop() // the second attempt ends the test
			}
			w.WriteHeader(status)
		}))
		defer server.Close()
		roots := x509.NewCertPool()
		roots.AddCert(server.Certificate())
		p := idleProbe(t, &Relay{Address: server.Listener.Addr().String(), TLS: ClientTLS(roots)})
		p.retry.Store(true)
		p.connectVisitor(ctx)
		if _, faults := p.s.ledger.Audit(); len(faults) != 1 || !strings.Contains(faults[0], strconv.Itoa(status)) {
			t.Errorf("status %d gives the faults %q, want one with that status", status, faults)
		}
	}
}

// An agent sends three messages, and its phone gets those with the given numbers.
func TestEachMessageMustArriveOnceAndInOrder(t *testing.T) {
	for _, tt := range []struct {
		name    string
		arrives []uint32
		want    string // in the first fault; empty if there must be none
	}{
		{"all is well", []uint32{1, 2, 3}, ""},
		{"one in the middle is lost", []uint32{1, 3}, "is lost"},
		{"the last is lost", []uint32{1, 2}, "is lost"},
		{"one comes twice", []uint32{1, 2, 2, 3}, "message 2 from 1 to 2 comes after number 2"},
		{"one overtakes", []uint32{1, 3, 2}, "message 2 from 1 to 2 comes after number 3"},
		{"one was never sent", []uint32{1, 2, 3, 4}, "message 4 from 1 to 2 was never sent"},
	} {
		for _, live := range []bool{false, true} {
			p := idleProbe(t, nil)
			for range 3 {
				p.next(p.visitor, live)
			}
			phone := &peer{s: p.s, m: p.visitor, connID: 1, arrived: p.arrived}
			for _, n := range tt.arrives {
				ciphertext, nonce := p.s.codec.encode(Message{From: p.agent.m.id, To: p.visitor.id, N: n, Live: live}, 300)
				phone.message(&skaldpb.Message{Ciphertext: ciphertext, Nonce: nonce, Peer: p.agent.m.Pub, Live: live})
			}
			_, faults := p.s.ledger.Audit()
			if p.liveMissing() > 0 {
				faults = append(faults, "a live message is lost")
			}
			switch {
			case tt.want == "" && len(faults) > 0:
				t.Errorf("%s, live %v: Audit found %q, want no fault", tt.name, live, faults)
			case tt.want != "" && (len(faults) == 0 || !strings.Contains(faults[0], tt.want)):
				t.Errorf("%s, live %v: Audit found %q, want %q first", tt.name, live, faults, tt.want)
			}
		}
	}
}
