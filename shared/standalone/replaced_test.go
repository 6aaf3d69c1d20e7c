package standalone_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/memnet"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/standalone"
)

// household is a relay in a synctest bubble, with a computer and a phone that are paired and connected.
type household struct {
	t                   *testing.T
	network             *memnet.Listener
	computerID, phoneID *skald.Identity
	computer, phone     *lateReader
}

// lateReader is a peer that can stop reading, so that it goes on sending after the relay has closed its connection.
type lateReader struct {
	*skald.Conn
	t         *testing.T
	stopped   atomic.Bool
	envelopes uint64
}

// stoppableConn discards what it reads while stopped is set.
type stoppableConn struct {
	net.Conn
	stopped *atomic.Bool
}

func (c stoppableConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.stopped.Load() {
			return n, err
		}
	}
}

func newHousehold(t *testing.T) *household {
	cfg := standalone.Config{DataDir: rig.DataDir(t), Limits: rig.OpenLimits(), Log: slog.New(slog.DiscardHandler)}
	cfg.Transport.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	node, err := standalone.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	h := &household{t: t, network: memnet.Listen(), computerID: identity(t, 1), phoneID: identity(t, 2)}
	go func() { _ = node.Serve(context.Background(), h.network) }() // the shutdown ends it
	t.Cleanup(func() {
		if err := node.Shutdown(context.Background(), 0); err != nil {
			t.Error(err)
		}
	})
	h.connectComputer()
	h.computer.send(pairingStart(skald.PairingToken{1}))
	if err := h.pair(h.phoneID, skald.PairingToken{1}); err != nil {
		t.Fatal(err)
	}
	h.computer.send(authorize(h.phoneID))
	h.connectPhone()
	return h
}

func identity(t *testing.T, seed byte) *skald.Identity {
	id, err := skald.NewIdentity(skald.Seed{seed})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func (h *household) dial(auth skald.AuthFunc) (*lateReader, error) {
	p := &lateReader{t: h.t}
	var err error
	p.Conn, err = skald.Dial(h.t.Context(), "ws://localhost", skald.DialOptions{
		Header: http.Header{"X-Forwarded-Proto": {"https"}},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := h.network.Dial(memnet.From(ctx, net.IPv4(127, 0, 0, 1)), network, address)
			return stoppableConn{nc, &p.stopped}, err
		},
	})
	if err != nil {
		return nil, err
	}
	h.t.Cleanup(p.Abort)
	_, err = p.Authenticate(h.t.Context(), auth)
	synctest.Wait()
	return p, err
}

func (h *household) pair(id *skald.Identity, token skald.PairingToken) error {
	_, err := h.dial(skald.PairingAuth(id, skald.NamespaceOf(h.computerID.PublicKey()), token, "", skaldpb.Platform_PLATFORM_ANDROID))
	return err
}

// reconnect gives *current a new connection. It returns the one that this replaces, whose peer does not notice.
func (h *household) reconnect(current **lateReader, auth skald.AuthFunc) (replaced *lateReader) {
	replaced = *current
	if replaced != nil {
		replaced.stopped.Store(true)
	}
	var err error
	if *current, err = h.dial(auth); err != nil {
		h.t.Fatal(err)
	}
	return replaced
}

// connectComputer asks for acknowledged delivery, which alarms need.
func (h *household) connectComputer() (replaced *lateReader) {
	return h.reconnect(&h.computer, func(nonce []byte) (*skaldpb.RelayFrame, error) {
		f, err := skald.AgentAuth(h.computerID)(nonce)
		if err == nil {
			f.GetAuth().Acks = true
		}
		return f, err
	})
}

func (h *household) connectPhone() (replaced *lateReader) {
	return h.reconnect(&h.phone, skald.ClientAuth(h.phoneID, skald.NamespaceOf(h.computerID.PublicKey()), "", skaldpb.Platform_PLATFORM_ANDROID))
}

// send returns when the relay has done all that it does with f.
func (p *lateReader) send(f *skaldpb.RelayFrame) {
	p.t.Helper()
	if err := p.Send(p.t.Context(), f); err != nil {
		p.t.Fatal(err)
	}
	synctest.Wait()
}

func (p *lateReader) sendAlarmCommand(command *skaldpb.AlarmCommand) {
	p.envelopes++
	entries := []*skaldpb.Entry{{Frame: &skaldpb.RelayFrame{AlarmCommand: command}}}
	p.send(&skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: p.envelopes, Stream: 1, Entries: entries}})
}

// received returns the frames that have arrived since the last call.
func (p *lateReader) received() (frames []*skaldpb.RelayFrame) {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Millisecond)
	defer cancel()
	for {
		f, err := p.Receive(ctx)
		if err != nil {
			return frames
		}
		frames = append(frames, f)
	}
}

func (p *lateReader) wantMessages(want ...string) {
	p.t.Helper()
	var got []string
	for _, f := range p.received() {
		if m := f.GetMessage(); m != nil {
			got = append(got, string(m.GetCiphertext()))
		}
	}
	if !slices.Equal(got, want) {
		p.t.Errorf("the messages are %q, want %q", got, want)
	}
}

func message(to *skald.Identity, text string, live bool) *skaldpb.RelayFrame {
	return skald.MessageFrame(to.PublicKey(), skald.Sealed{Ciphertext: []byte(text)}, live)
}

func authorize(clients ...*skald.Identity) *skaldpb.RelayFrame {
	var keys [][]byte
	for _, id := range clients {
		key := id.PublicKey()
		keys = append(keys, key[:])
	}
	return rawpeer.Authorize(keys...)
}

func pairingStart(token skald.PairingToken) *skaldpb.RelayFrame {
	return rawpeer.PairingStart(token[:], 0)
}

func TestAReplacedConnectionDeliversUntilItIsOvertaken(t *testing.T) {
	for _, live := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHousehold(t)
			replaced := h.connectComputer()
			replaced.send(message(h.phoneID, "late", live))
			h.computer.send(message(h.phoneID, "newer", live))
			replaced.send(message(h.phoneID, "overtaken", false))
			replaced.send(message(h.phoneID, "overtaken and live", true))
			h.phone.wantMessages("late", "newer")
		})
	}
}

func TestAReplacedConnectionChangesNeitherThePhonesNorThePairing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHousehold(t)
		replaced := h.connectComputer()
		h.computer.send(pairingStart(skald.PairingToken{2}))
		h.phone.received()

		replaced.send(authorize())
		replaced.send(pairingStart(skald.PairingToken{3}))
		replaced.send(rawpeer.PairingStop())
		replaced.Abort()
		synctest.Wait()

		if frames := h.phone.received(); len(frames) != 0 || h.phone.Err() != nil {
			t.Errorf("the phone got %v and the error %v, want neither", frames, h.phone.Err())
		}
		if err := h.pair(identity(t, 3), skald.PairingToken{3}); !skald.IsCode(err, skald.CodePairingClosed) {
			t.Errorf("pairing with the token of the replaced connection = %v, want a refusal", err)
		}
		if err := h.pair(identity(t, 3), skald.PairingToken{2}); err != nil {
			t.Errorf("pairing with the token of the current connection = %v", err)
		}
	})
}

func TestAReplacedConnectionChangesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHousehold(t)
		id := make([]byte, 16)
		checkIn := func(label string) *skaldpb.AlarmCommand {
			copies := []*skaldpb.Message{message(h.phoneID, "silent", false).GetMessage()}
			return &skaldpb.AlarmCommand{Set: &skaldpb.Alarm{Id: id, DelaySeconds: 3600, Label: []byte(label), Copies: copies}}
		}
		replaced := h.connectComputer()
		h.computer.sendAlarmCommand(checkIn("newer"))
		replaced.sendAlarmCommand(checkIn("late"))
		replaced.sendAlarmCommand(&skaldpb.AlarmCommand{Cancel: id})

		h.computer.received()
		h.computer.sendAlarmCommand(&skaldpb.AlarmCommand{})
		var labels []string
		for _, f := range h.computer.received() {
			for _, result := range f.GetResults().GetResults() {
				for _, alarm := range result.GetAnswer().GetAlarms().GetAlarms() {
					labels = append(labels, string(alarm.GetLabel()))
				}
			}
		}
		if !slices.Equal(labels, []string{"newer"}) {
			t.Errorf("the alarms have the labels %q, want only that of the current connection", labels)
		}
	})
}

// A revocation closes only the phone's last two connections, so the relay still reads the one before them.
func TestAReplacedConnectionOfARevokedPhoneIsSilent(t *testing.T) {
	for _, live := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHousehold(t)
			first := h.connectPhone()
			h.connectPhone()
			first.send(message(h.computerID, "before", live))
			h.computer.send(authorize())
			first.send(message(h.computerID, "after", live))
			h.computer.wantMessages("before")
		})
	}
}
