package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/skald/skaldpb"
)

// These floods speak the protocols correctly, as anybody can who generates a key. They try to exhaust
// the relay's storage and memory.

var errRefused = errors.New("refused")

// pairedAgent is a flood client's agent, with a paired phone that is offline.
type pairedAgent struct {
	*peer
	phone *member
}

// newPairedAgent connects an agent, and pairs a phone with it.
func (s *floodClient) newPairedAgent(ctx context.Context) (*pairedAgent, error) {
	members := &s.scenario.members
	agent, err := s.login(ctx, members.newAgent())
	if err != nil {
		return nil, err
	}
	agent.listen()
	phone := s.scenario.register(members.newPhone(agent.m))
	_, err = s.scenario.pair(ctx, agent, phone, dialOptions{from: s.from})
	if err == nil {
		err = agent.authorize(phone)
	}
	if err != nil {
		agent.abort()
		return nil, err
	}
	return &pairedAgent{agent, phone}, nil
}

func (a *pairedAgent) postToPhone(size int, live bool) error {
	return a.post(size, a.s.ledger.Write(a.m.id, a.phone.id, live))
}

// store sends a stored message, and fails if the relay refuses it. The PairingStop only serves as a round trip, whose
// place any Error takes.
func (a *pairedAgent) store(size int) error {
	stopped := a.expect(func(f *skaldpb.RelayFrame) bool { return f.GetPairingStopOk() != nil })
	if err := errors.Join(a.postToPhone(size, false), a.w.send(rawpeer.PairingStop())); err != nil {
		return err
	}
	if _, err := a.await(stopped); err != nil {
		return err
	}
	if a.refusals() > 0 {
		return errRefused
	}
	return nil
}

// fill stores large messages for a phone that never connects.
func fill(ctx context.Context, s *floodClient) error {
	agent, ok := s.state.(*pairedAgent)
	if !ok {
		made, err := s.newPairedAgent(ctx)
		if err != nil {
			return err
		}
		agent = made
		s.state = made
	}
	for range 4 {
		if err := agent.store(60_000); err != nil {
			agent.abort()
			s.state = nil // another namespace
			return err
		}
	}
	return nil
}

// stalledReader has a phone that does not read what its agent sends.
func stalledReader(ctx context.Context, s *floodClient) error {
	agent, err := s.newPairedAgent(ctx)
	if err != nil {
		return err
	}
	defer agent.abort()
	phone, err := s.login(ctx, agent.phone)
	if err != nil {
		return err
	}
	defer phone.w.abort()
	s.reach(authenticated)
	for sleep(ctx, time.Second) {
		if err := agent.postToPhone(500_000, true); err != nil {
			return err
		}
	}
	return nil
}

// lists sends an Authorize frame with 1,900 random keys every second.
func lists(ctx context.Context, s *floodClient) error {
	agent, err := s.login(ctx, s.scenario.members.newAgent())
	if err != nil {
		return err
	}
	agent.listen()
	defer agent.abort()
	s.reach(authenticated)
	for sleep(ctx, time.Second) {
		keys := slices.Collect(slices.Chunk(rawpeer.Random(1900*32), 32))
		if _, err := agent.request(rawpeer.Authorize(keys...), func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil }); err != nil {
			return err
		}
	}
	return nil
}

// agentknock returns the relay as an Agentknock client at the given address reaches it.
func (r *Relay) agentknock(from net.IP) *agentknock.Relay {
	return &agentknock.Relay{
		URL: "wss://" + r.Address, TLS: r.TLS.Clone(),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialTCP(ctx, r.Address, dialOptions{from: from})
		},
	}
}

func (s *floodClient) knockDevice() *agentknock.Device {
	return agentknock.NewDevice(s.scenario.relay.agentknock(s.from), time.Now())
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
	client := agentknock.NewClient(s.scenario.relay.agentknock(s.from), address, time.Now())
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
