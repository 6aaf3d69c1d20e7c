//go:build aws

package localaws_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// waitTimeout bounds each wait.
const waitTimeout = 90 * time.Second

// household is an agent and a phone that it has authorised.
type household struct {
	t     *testing.T
	f     *front
	agent *skald.Identity
	phone *skald.Identity
	// token and platform are what the phone is woken by.
	token    string
	platform skald.Platform
}

// member is a connection of the agent or the phone.
type member struct {
	t *testing.T
	*skald.Conn
}

func (f *front) dial(auth skald.AuthFunc) (*member, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c, err := skald.Dial(ctx, f.url(), skald.DialOptions{TLSConfig: f.TLS()})
	if err != nil {
		return nil, err
	}
	if _, err := c.Authenticate(ctx, auth); err != nil {
		c.Abort()
		return nil, err
	}
	f.t.Cleanup(c.Abort)
	return &member{f.t, c}, nil
}

func (f *front) mustDial(auth skald.AuthFunc) *member {
	f.t.Helper()
	m, err := f.dial(auth)
	if err != nil {
		f.t.Fatalf("failed to connect: %v", err)
	}
	return m
}

// household pairs an agent and a phone. The agent stays connected.
func (f *front) household() (*household, *member) {
	f.t.Helper()
	return f.householdWith("device-token-of-the-phone", skald.PlatformAndroid)
}

func (f *front) householdWith(deviceToken string, platform skald.Platform) (*household, *member) {
	f.t.Helper()
	h := &household{t: f.t, f: f, token: deviceToken, platform: platform}
	for _, id := range []**skald.Identity{&h.agent, &h.phone} {
		var err error
		if *id, err = skald.GenerateIdentity(rand.Reader); err != nil {
			f.t.Fatal(err)
		}
	}
	agent := f.mustDial(skald.AgentAuth(h.agent))
	var token skald.PairingToken
	_, _ = rand.Read(token[:]) // never fails
	agent.send(rawpeer.PairingStart(token[:], 300))
	agent.await("PairingReady", func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil })
	f.mustDial(skald.PairingAuth(h.phone, h.agent.Namespace(), token, h.token, h.platform)).Close()
	agent.await("ClientPaired", func(f *skaldpb.RelayFrame) bool { return f.GetClientPaired() != nil })
	key := h.phone.PublicKey()
	agent.send(rawpeer.Authorize(key[:]))
	agent.await("AuthorizeOk", func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
	return h, agent
}

func (h *household) dialAgent() *member { return h.f.mustDial(skald.AgentAuth(h.agent)) }

func (h *household) phoneAuth() skald.AuthFunc {
	return skald.ClientAuth(h.phone, h.agent.Namespace(), h.token, h.platform)
}

func (h *household) dialPhone() *member { return h.f.mustDial(h.phoneAuth()) }

func (m *member) trySend(f *skaldpb.RelayFrame) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return m.Send(ctx, f)
}

func (m *member) send(f *skaldpb.RelayFrame) {
	m.t.Helper()
	if err := m.trySend(f); err != nil {
		m.t.Fatalf("failed to send: %v", err)
	}
}

func (m *member) receive() (*skaldpb.RelayFrame, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return m.Receive(ctx)
}

// await reads on until a frame has come.
func (m *member) await(what string, is func(*skaldpb.RelayFrame) bool) *skaldpb.RelayFrame {
	m.t.Helper()
	for {
		f, err := m.receive()
		if err != nil {
			m.t.Fatalf("failed to wait for %s: %v", what, err)
		}
		if is(f) {
			return f
		}
		if e := f.GetError(); e != nil {
			m.t.Fatalf("got the error %s while waiting for %s", e.GetCode(), what)
		}
	}
}

// barrier waits until the relay has handled all that was sent.
func (m *member) barrier() {
	m.t.Helper()
	m.send(rawpeer.PresenceRequest())
	m.await("PresenceList", func(f *skaldpb.RelayFrame) bool { return f.GetPresenceList() != nil })
}

// letter returns a stored message that carries the number n.
func letter(to skald.PublicKey, n int) *skaldpb.RelayFrame {
	s := skald.Sealed{Ciphertext: fmt.Appendf(nil, "letter %d of a test that is not secret, padded as if it were", n)}
	_, _ = rand.Read(s.Nonce[:]) // never fails
	return skald.MessageFrame(to, s, false)
}

func (h *household) letter(n int) *skaldpb.RelayFrame { return letter(h.phone.PublicKey(), n) }

// number returns the number in a message that letter has made.
func number(f *skaldpb.RelayFrame) (int, bool) {
	text, ok := strings.CutPrefix(string(f.GetMessage().GetCiphertext()), "letter ")
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(strings.Fields(text)[0])
	return n, err == nil
}

// wantLetters expects the messages numbered first to last, in order. If repeats is set, it skips
// duplicates.
func (m *member) wantLetters(first, last int, repeats bool) {
	m.t.Helper()
	for next := first; next <= last; {
		f, err := m.receive()
		if err != nil {
			m.t.Fatalf("failed to wait for letter %d: %v", next, err)
		}
		n, ok := number(f)
		switch {
		case !ok:
		case n == next:
			next++
		case n < next && repeats:
		default:
			m.t.Fatalf("got letter %d, want %d", n, next)
		}
	}
}

// wantClosed reads on until the connection ends.
func (m *member) wantClosed() {
	m.t.Helper()
	for {
		if _, err := m.receive(); err != nil {
			if errors.Is(err, context.DeadlineExceeded) {
				m.t.Fatal("the connection was not closed")
			}
			return
		}
	}
}
