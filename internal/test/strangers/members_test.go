//go:build linux && strangers

package strangers

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"blindpost/shared/client/agentknock"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// These floods speak the protocols correctly, as anybody can who generates a key. They try to exhaust
// the relay's storage and memory.

func newIdentity() *skald.Identity {
	id, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		panic(err) // crypto/rand does not fail
	}
	return id
}

// wrongAuth signs for somebody else.
func wrongAuth(nonce []byte) (*skaldpb.RelayFrame, error) {
	f, err := skald.AgentAuth(newIdentity())(nonce)
	if err == nil {
		key := newIdentity().PublicKey()
		f.GetAuth().GetAgent().AgentEd25519Pub = key[:]
	}
	return f, err
}

// pairedAgent is a flood client's agent, with a paired phone that is offline.
type pairedAgent struct {
	agent *skald.Conn
	self  *skald.Identity
	phone *skald.Identity
}

var errRefused = errors.New("refused")

// await reads until fits accepts a frame. It fails on an Error or a PeerOffline.
func await(ctx context.Context, c *skald.Conn, fits func(*skaldpb.RelayFrame) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		f, err := c.Receive(ctx)
		switch {
		case err != nil:
			return err
		case f.GetError() != nil || f.GetPeerOffline() != nil:
			return fmt.Errorf("%w: %s", errRefused, f.GetError().GetCode())
		case fits(f):
			return nil
		}
	}
}

// newPairedAgent connects an agent, and pairs a phone with it.
func (s *floodClient) newPairedAgent(ctx context.Context) (*pairedAgent, error) {
	f := &pairedAgent{self: newIdentity(), phone: newIdentity()}
	var err error
	if f.agent, err = s.skald(ctx); err != nil {
		return nil, err
	}
	if err := s.pair(ctx, f); err != nil {
		f.agent.Abort()
		return nil, err
	}
	return f, nil
}

func (s *floodClient) pair(ctx context.Context, f *pairedAgent) error {
	if _, err := f.agent.Authenticate(ctx, skald.AgentAuth(f.self)); err != nil {
		return err
	}
	var token skald.PairingToken
	_, _ = rand.Read(token[:])
	start := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{PairingStart: &skaldpb.PairingStart{PairingToken: token[:], Ttl: 60}}}
	if err := f.agent.Send(ctx, start); err != nil {
		return err
	}
	if err := await(ctx, f.agent, func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil }); err != nil {
		return err
	}
	phone, err := s.skald(ctx)
	if err != nil {
		return err
	}
	defer phone.Close()
	if _, err := phone.Authenticate(ctx, skald.PairingAuth(f.phone, f.self.Namespace(), token, "", skald.PlatformIOS)); err != nil {
		return err
	}
	if err := await(ctx, f.agent, func(f *skaldpb.RelayFrame) bool { return f.GetClientPaired() != nil }); err != nil {
		return err
	}
	key := f.phone.PublicKey()
	list := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{Clients: [][]byte{key[:]}}}}
	if err := f.agent.Send(ctx, list); err != nil {
		return err
	}
	return await(ctx, f.agent, func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
}

func (f *pairedAgent) post(ctx context.Context, size int, live bool) error {
	key := f.phone.PublicKey()
	return f.agent.Send(ctx, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: &skaldpb.Message{
		Ciphertext: bytes.Repeat([]byte{7}, size), Nonce: make([]byte, 12), Peer: key[:], Live: live,
	}}})
}

// fill stores large messages for a phone that never connects. The PairingStop after each one only
// serves as a round trip that reveals a refusal.
func fill(ctx context.Context, s *floodClient) error {
	f, ok := s.state.(*pairedAgent)
	if !ok {
		made, err := s.newPairedAgent(ctx)
		if err != nil {
			return err
		}
		f = made
		s.state = made
	}
	for range 4 {
		err := f.post(ctx, 60_000, false)
		if err == nil {
			err = f.agent.Send(ctx, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStop{PairingStop: &skaldpb.PairingStop{}}})
		}
		if err == nil {
			err = await(ctx, f.agent, func(f *skaldpb.RelayFrame) bool { return f.GetPairingStopOk() != nil })
		}
		if err != nil {
			f.agent.Abort()
			s.state = nil // another namespace
			return err
		}
	}
	return nil
}

// stalledReader has a phone that does not read what its agent sends.
func stalledReader(ctx context.Context, s *floodClient) error {
	f, err := s.newPairedAgent(ctx)
	if err != nil {
		return err
	}
	defer f.agent.Abort()
	phone, err := s.skald(ctx)
	if err != nil {
		return err
	}
	defer phone.Abort()
	if _, err := phone.Authenticate(ctx, skald.ClientAuth(f.phone, f.self.Namespace(), "", skald.PlatformIOS)); err != nil {
		return err
	}
	s.reach(admitted)
	for pause(ctx, time.Second) {
		if err := f.post(ctx, 500_000, true); err != nil {
			return err
		}
	}
	return nil
}

// lists sends an Authorize frame with 1,900 random keys every second.
func lists(ctx context.Context, s *floodClient) error {
	c, err := s.skald(ctx)
	if err != nil {
		return err
	}
	defer c.Abort()
	if _, err := c.Authenticate(ctx, skald.AgentAuth(newIdentity())); err != nil {
		return err
	}
	s.reach(admitted)
	for pause(ctx, time.Second) {
		list := &skaldpb.Authorize{}
		for range 1900 {
			key := make([]byte, 32)
			_, _ = rand.Read(key)
			list.Clients = append(list.Clients, key)
		}
		if err := c.Send(ctx, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: list}}); err != nil {
			return err
		}
		if err := await(ctx, c, func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil }); err != nil {
			return err
		}
	}
	return nil
}

func (s *floodClient) agentknockRelay() *agentknock.Relay {
	return &agentknock.Relay{
		URL: "wss://" + s.relay.Address, TLS: s.relay.TLS.Clone(),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx, s.relay, s.from) },
	}
}

func (s *floodClient) knockDevice() *agentknock.Device {
	return agentknock.NewDevice(s.agentknockRelay(), time.Now())
}

// pairings begins pairings with a device of its own, with large requests, and leaves them.
func pairings(ctx context.Context, s *floodClient) error {
	address, ok := s.state.(string)
	if !ok {
		d := s.knockDevice()
		address = agentknock.NewAddress()
		if err := errors.Join(d.Claim(ctx), d.SetAddress(ctx, address)); err != nil {
			return err
		}
		s.state = address
	}
	client := agentknock.NewClient(s.agentknockRelay(), address, time.Now())
	c, err := client.DialPairing(ctx, agentknock.Options{})
	if err != nil {
		return err
	}
	defer c.Drop()
	payload, err := json.Marshal(string(bytes.Repeat([]byte{'x'}, 200_000)))
	if err != nil {
		return err
	}
	err = c.Send(ctx, agentknock.Frame{Type: agentknock.Message, ClientID: client.ID, RequestID: client.ID, Kind: agentknock.Request, Payload: payload})
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	f, err := c.Next(soon)
	if err == nil && f.Type != agentknock.Ack {
		err = errRefused
	}
	return err
}
