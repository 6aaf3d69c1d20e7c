package wiring_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// nativePairing is one computer's pairing with a native app. All such pairings have the same push token.
type nativePairing struct {
	*stack
	computer *skald.Agent
	phone    *skald.Client
}

const sharedToken = "shared-token"

func (h *stack) pairNativeApp() nativePairing { return h.pairNativeAppWith(skald.TrustRelay) }

// pairNativeAppWith leaves the phone pending if policy is nil.
func (h *stack) pairNativeAppWith(policy skald.Policy) nativePairing {
	ctx := h.t.Context()
	config := func() skald.Config {
		return skald.Config{Store: &skald.MemoryStore{}, Dial: skald.DialOptions{HTTPClient: h.Client()}}
	}
	computer, err := skald.NewAgent(skald.AgentConfig{URL: h.URL(), Config: config(), Policy: policy})
	must(h.t, err)
	go computer.Run(ctx)
	must(h.t, computer.WaitConnected(ctx))
	phone, err := skald.NewClient(skald.ClientConfig{DeviceToken: sharedToken, Platform: skald.PlatformAndroid, Config: config()})
	must(h.t, err)
	window, err := computer.StartPairing(ctx, time.Minute)
	must(h.t, err)
	must(h.t, phone.Pair(ctx, window.QR))
	time.Sleep(time.Minute)
	return nativePairing{h, computer, phone}
}

// offer makes one handshake with a device token.
func (p nativePairing) offer(token string) {
	ctx, hangUp := context.WithCancel(p.t.Context())
	p.phone.SetDeviceToken(token)
	go p.phone.Run(ctx)
	must(p.t, p.phone.WaitConnected(ctx))
	time.Sleep(time.Second)
	hangUp()
	time.Sleep(time.Second)
}

// rings reports whether a stored message reaches SNS.
func (p nativePairing) rings() bool {
	before := len(p.SNS.Pushes())
	payload, err := p.computer.NewPayload("note", struct{}{})
	must(p.t, err)
	must(p.t, p.computer.WaitConnected(p.t.Context()))
	must(p.t, p.computer.Send(p.t.Context(), p.phone.Identity().PublicKey(), payload, false))
	time.Sleep(time.Minute)
	return len(p.SNS.Pushes()) > before
}

func TestNoPushDeletesTheEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openInBubble(t, inprocess.Options{JobsQueue: true})
		retired := h.pairNativeApp()
		other := h.pairNativeApp()
		if !retired.rings() || !other.rings() || h.SNS.Endpoints() != 1 {
			t.Fatalf("%d pushes through %d endpoints, want 2 through 1", len(h.SNS.Pushes()), h.SNS.Endpoints())
		}

		retired.offer("no-push")
		if retired.rings() {
			t.Error("a message was pushed after no-push")
		}
		time.Sleep(5 * time.Minute)
		if n := h.SNS.Endpoints(); n != 0 {
			t.Errorf("SNS has %d endpoints after no-push, want 0", n)
		}
		if !other.rings() {
			t.Error("another pairing with the same token does not ring after the endpoint was deleted")
		}
		if !h.pairNativeApp().rings() {
			t.Error("a new pairing with the same token does not ring")
		}
	})
}

func TestATokenThatIsOfferedAgainKeepsItsEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openInBubble(t, inprocess.Options{JobsQueue: true})
		p := h.pairNativeApp()
		p.offer("no-push")
		p.offer(sharedToken)
		if !p.rings() {
			t.Error("the token that was offered again does not ring")
		}
		time.Sleep(6 * time.Minute)
		if n := h.SNS.Endpoints(); n != 1 {
			t.Errorf("SNS has %d endpoints, want 1", n)
		}
	})
}

// A phone cancels its pairing, and the computer says yes afterwards.
func TestNoPushOfAPendingPhone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openInBubble(t, inprocess.Options{JobsQueue: true})
		locked := h.pairNativeAppWith(nil)
		cancelled := h.pairNativeAppWith(nil)

		ctx, hangUp := context.WithTimeout(t.Context(), 10*time.Second)
		defer hangUp()
		cancelled.phone.SetDeviceToken("no-push")
		go cancelled.phone.Run(ctx)
		if cancelled.phone.WaitConnected(ctx) == nil {
			t.Fatal("a pending phone has connected with no-push, want a refusal")
		}

		for _, p := range []nativePairing{locked, cancelled} {
			must(t, p.computer.ApproveUncompared(t.Context(), p.phone.Identity().PublicKey()))
		}
		if cancelled.rings() {
			t.Error("a message was pushed to a phone that has sent no-push while it was pending")
		}
		if !locked.rings() {
			t.Error("a phone that has stayed away since its pairing does not ring")
		}
	})
}
