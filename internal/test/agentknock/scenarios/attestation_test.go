package scenarios

import (
	"errors"
	"net/http"
	"runtime"
	"testing"
	"time"

	"blindpost/internal/test/emulator/attesttest"
	"blindpost/internal/test/suite"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock/attest"
	"blindpost/shared/standalone"
)

// A relay that requires attestation refuses to claim a device without one. An attested device works
// as usual, even after the key that attested it has expired.
func TestKnockAttestation(t *testing.T) {
	var maker *attesttest.Maker
	inBubble(t, func(t *testing.T, w *world) {
		device := &testDevice{w: w, relay: w.knockRelay(), addr: "0123456789abcdef0123456789abcdef"}
		device.peer = knockpeer.NewDevice(device.relay, time.Now())
		w.Secrets.AddToken("a token", device.peer.Token)
		w.wantRefused(device.peer.Claim(w.stepContext()), http.StatusForbidden, "ATTESTATION_REQUIRED")
		w.wantRefused(device.peer.SetAddress(w.stepContext(), device.addr), http.StatusNotFound, "NOT_FOUND")
		other := knockpeer.NewDevice(device.relay, time.Now())
		w.Secrets.AddToken("a token", other.Token)
		w.wantRefused(device.claim(maker.Attest(t, other.ID, other.Token)), http.StatusForbidden, "ATTESTATION_INVALID")
		w.wantRefused(device.peer.SetAddress(w.stepContext(), device.addr), http.StatusNotFound, "NOT_FOUND")

		chain := maker.Attest(t, device.peer.ID, device.peer.Token)
		w.must(device.claim(chain))
		w.must(device.claim(chain))
		w.must(device.peer.SetAddress(w.stepContext(), device.addr))
		deviceConn, _ := device.open()
		device.client(deviceConn)

		w.Shutdown(0)
		time.Sleep(3 * 365 * 24 * time.Hour)
		w.Loud = true // allow the warning that the relay logs after a long downtime
		w.Open()
		w.must(device.claim(chain))
		device.open()
	}, func(c *standalone.Config) {
		maker = attesttest.NewMaker(t, time.Now())
		roots, err := attest.ParseRoots(maker.PEM())
		if err != nil {
			t.Fatal(err)
		}
		c.Attestation = attest.Policy{Demand: attest.Require, Roots: roots}
	})
}

// One address has reached its limit of concurrent attestation checks. Its next claim is refused
// with 429, and a claim from another address waits for only one of its checks.
func TestKnockAttestationsOfOneAddress(t *testing.T) {
	most := 4 * runtime.GOMAXPROCS(0) // twice the number of checks that run at once
	var maker *attesttest.Maker
	inBubble(t, func(t *testing.T, w *world) {
		from := func(ip string) *testDevice {
			device := &testDevice{w: w, relay: w.knockRelay()}
			device.relay.Header.Set("X-Forwarded-For", ip)
			device.peer = knockpeer.NewDevice(device.relay, time.Now())
			w.Secrets.AddToken("a token", device.peer.Token)
			return device
		}
		attested := func(device *testDevice) error {
			return device.claim(maker.Attest(t, device.peer.ID, device.peer.Token))
		}
		// Crowd fills the queue of checks from this address. next lets one check finish, and end all
		// of them.
		const flood = "192.0.2.1"
		next, end := suite.Crowd(t, w.Node.Relay.Throttle, most, flood)
		second := from(flood)
		w.wantRefused(attested(second), http.StatusTooManyRequests, "RATE_LIMITED")
		claimed := make(chan error, 1)
		go func() { claimed <- attested(from("192.0.2.2")) }()
		w.Settle()
		next() // one more of the flood
		select {
		case err := <-claimed:
			t.Errorf("a claim is answered out of its turn: %v", err)
		default:
		}
		next()
		select {
		case err := <-claimed:
			w.must(err)
		default:
			t.Error("a claim from elsewhere waits for all of the flood")
		}
		end()
		w.must(attested(second))
	}, func(c *standalone.Config) {
		c.HandshakesPerIP = most
		maker = attesttest.NewMaker(t, time.Now())
		roots, err := attest.ParseRoots(maker.PEM())
		if err != nil {
			t.Fatal(err)
		}
		c.Attestation = attest.Policy{Demand: attest.Require, Roots: roots}
	})
}

func (device *testDevice) claim(chain []string) error {
	_, err := device.relay.Post(device.w.stepContext(), device.peer.Path()+"/claim", map[string]any{
		"device_token": device.peer.Token, "attestation": map[string]any{"type": "android", "certificate_chain": chain},
	})
	return err
}

func (w *world) wantRefused(err error, status int, code string) {
	w.T.Helper()
	var refusal *knockpeer.Refusal
	if !errors.As(err, &refusal) || refusal.Status != status || refusal.Code != code {
		w.T.Errorf("got %v, want %d %s", err, status, code)
	}
}
