package daemon

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/internal/inbox"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

const (
	// greetingWait is how long an introduced phone may take to connect. It paces its connections.
	greetingWait = 5 * time.Minute
	greetingPoll = 50 * time.Millisecond
)

// Introduction is a phone for which another computer vouches.
type Introduction struct {
	// By is the id of the introducer. As and Name are the phone's key and name there.
	By   string
	As   skald.PublicKey
	Name string
	// Key and Exchange are the only keys that are let in.
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	// Paired says that a phone with these keys is paired here already, so that only the introduction is recorded.
	Paired bool
	// Replaces is a phone to remove once this one has connected. This one takes over its name.
	Replaces skald.PublicKey `json:",omitzero"`
}

// introduced records an [Introduction]. It outlasts the phone, so that a removed one does not return unnoticed.
type introduced struct {
	By   string          `json:"by"`
	As   skald.PublicKey `json:"as"`
	Name string          `json:"name"`
	Key  skald.PublicKey `json:"key"`
}

// Host is what an introducer has to know of another computer.
type Host struct {
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	Phones   []HostPhone
	// Removed has the keys at the introducer of the phones whose pairing with the host has ended.
	Removed  []skald.PublicKey
	Exposure Exposure
}

// HostPhone is a phone that is paired with a [Host].
type HostPhone struct {
	Name     string
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	// As and Called are its key and its name at the introducer. They are empty if that has not introduced it.
	As         skald.PublicKey
	Called     string
	HasPasskey bool
	// Works says that the host has heard from the phone, and that the relay has not forgotten it.
	Works bool
}

// Host describes a connected state to the introducer with this id.
func (c Client) Host(ctx context.Context, introducer string) (Host, error) {
	p, err := c.place()
	if err != nil {
		return Host{}, err
	}
	state, err := p.readState()
	if err != nil {
		return Host{}, err
	}
	id, err := skald.NewIdentity(state.Seed)
	if err != nil {
		return Host{}, err
	}
	conf, err := p.loadConfig()
	if err != nil {
		return Host{}, err
	}
	h := Host{Key: id.PublicKey(), Exchange: id.ExchangeKey(), Exposure: p.Exposure(c.environ)}
	for _, peer := range state.Peers {
		if peer.Status == skald.StatusAuthorized {
			h.Phones = append(h.Phones, HostPhone{Name: conf.name(peer.Key), Key: peer.Key, Exchange: peer.Exchange,
				HasPasskey: conf.Passkeys[peer.Key] != nil, Works: len(conf.Features[peer.Key]) > 0})
		}
	}
	for _, record := range conf.Introduced {
		if record.By != introducer {
			continue
		}
		if phone := h.Phone(record.Key); phone != nil {
			phone.As = record.As
			phone.Called = record.Name
		} else {
			h.Removed = append(h.Removed, record.As)
		}
	}
	if len(h.Phones) == 0 {
		return h, nil
	}
	report, err := c.Check(ctx, controlTimeout)
	if err != nil || report.Check == nil {
		return h, err
	}
	for _, s := range report.Check.Phones {
		if phone := h.Phone(s.Key); phone != nil && s.Push == inbox.UnknownToRelay {
			phone.Works = false
		}
	}
	return h, nil
}

// Phone returns the phone with this key at the host, or nil.
func (h Host) Phone(key skald.PublicKey) *HostPhone {
	if i := slices.IndexFunc(h.Phones, func(p HostPhone) bool { return p.Key == key }); i >= 0 {
		return &h.Phones[i]
	}
	return nil
}

// PairIntroduced lets in an introduced phone. Unless that is paired already, it calls opened with the token of the
// pairing window.
func (c Client) PairIntroduced(ctx context.Context, in Introduction, opened func(token string) error) error {
	p, err := c.place()
	if err != nil {
		return err
	}
	settings, err := p.Settings()
	if err != nil {
		return err
	}
	conn, err := c.open(ctx, &pairCall{Settings: settings, Introduction: &in})
	if err != nil {
		return err
	}
	defer conn.close()
	for {
		r, err := conn.next()
		if err != nil || r.Done {
			return err
		}
		if err := opened(r.Code); err != nil {
			return err
		}
	}
}

func (s *server) pairIntroduced(ctx context.Context, c caller, n *session, in Introduction) (wireReply, error) {
	var err error
	if !in.Paired {
		err = s.admitIntroduced(ctx, c, n, in)
	} else if slices.ContainsFunc(n.skald.Phones(), in.hasKeysOf) {
		err = s.recordIntroduction(ctx, n, in)
	} else {
		err = errors.New("no phone with these keys is paired")
	}
	if err != nil {
		return wireReply{}, err
	}
	if err := s.awaitFeatures(ctx, in.Key); err != nil {
		return wireReply{}, err
	}
	s.carryAlarmsSoon(ctx, n)
	isPaired := slices.ContainsFunc(n.skald.Phones(), func(p skald.Peer) bool { return p.Key == in.Replaces })
	if !isPaired || in.Replaces == in.Key {
		return wireReply{}, nil
	}
	name := s.name(in.Replaces)
	_, err = s.remove(ctx, n, name)
	if _, still := s.byName(n, name); still {
		return wireReply{}, err
	}
	return wireReply{}, errors.Join(err, s.changeConfig(func(c *config) { c.Names[in.Key] = name }))
}

func (in Introduction) hasKeysOf(p skald.Peer) bool {
	return p.Key == in.Key && p.Exchange == in.Exchange
}

// admitIntroduced opens a window, and approves the phone that uses it only if it has the introduced keys.
func (s *server) admitIntroduced(ctx context.Context, c caller, n *session, in Introduction) (err error) {
	for len(n.pairings) > 0 {
		<-n.pairings
	}
	agent := n.skald.Agent()
	window, err := agent.StartPairing(ctx, skald.MaxPairingTTL)
	if err != nil {
		return err
	}
	var r skald.PairingRequest
	defer func() {
		if err != nil {
			s.abandonPairing(agent, r)
		}
	}()
	c.reply(wireReply{Code: hex.EncodeToString(window.QR.Token[:])})
	select {
	case r = <-n.pairings:
	case <-time.After(time.Until(window.Expires)):
		return errors.New("the phone has not come in time: keep the app open until it has paired")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !in.hasKeysOf(r.Peer) {
		return errors.New("the relay has reported other keys than the phone's, so nobody was let in")
	}
	if r.Peer.Status != skald.StatusPending || r.Former != "" {
		return errors.New("the phone has offered keys that were used here before, so nobody was let in")
	}
	if err := s.recordIntroduction(ctx, n, in); err != nil {
		return err
	}
	name := s.freeName(n, in.Key, in.Name)
	if err := s.changeConfig(func(c *config) { c.Names[in.Key] = name }); err != nil {
		return err
	}
	// It fails if the relay has reported other keys since.
	err = agent.Approve(ctx, in.Key, skald.FingerprintOf(window.QR.AgentKey, window.QR.AgentExchange, in.Key, in.Exchange))
	if errors.Is(err, skald.ErrNotConnected) {
		return nil // the relay is told with the next connection, and the caller waits for the phone
	}
	return err
}

// recordIntroduction first removes any other pairing of the same phone, which would count twice for an approval.
func (s *server) recordIntroduction(ctx context.Context, n *session, in Introduction) error {
	s.mu.Lock()
	records := s.config.Introduced
	s.mu.Unlock()
	for _, p := range s.phones(n) {
		isSame := slices.ContainsFunc(records, func(r introduced) bool { return r.By == in.By && r.As == in.As && r.Key == p.Key })
		if !isSame || p.Key == in.Key {
			continue
		}
		if _, err := s.remove(ctx, n, p.Name); err != nil {
			return fmt.Errorf("failed to remove the phone's earlier pairing: %w", err)
		}
	}
	return s.changeConfig(func(c *config) {
		c.Introduced = slices.DeleteFunc(slices.Clone(c.Introduced), func(r introduced) bool {
			return r.By == in.By && (r.As == in.As || r.Key == in.Key)
		})
		c.Introduced = append(c.Introduced, introduced{By: in.By, As: in.As, Name: in.Name, Key: in.Key})
	})
}

// awaitFeatures waits for the first message of a phone, which shows that both ends have the same keys.
func (s *server) awaitFeatures(ctx context.Context, key skald.PublicKey) error {
	ctx, cancel := context.WithTimeout(ctx, greetingWait)
	defer cancel()
	for {
		s.mu.Lock()
		hasSpoken := len(s.config.Features[key]) > 0
		s.mu.Unlock()
		if hasSpoken {
			return nil
		}
		if backoff.Sleep(ctx, greetingPoll) != nil {
			return errors.New("the phone is let in, but has not connected: open the app on it")
		}
	}
}
