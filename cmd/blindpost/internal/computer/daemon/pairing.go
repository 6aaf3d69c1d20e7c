package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/client/skald"
)

const (
	// helloWait is how long a pairing without a name waits for the phone to say its own.
	helloWait = 5 * time.Second
	// cleanupWait bounds what a pairing that has failed still tells the relay.
	cleanupWait = 5 * time.Second
)

// pair opens a pairing window, and lets in the phone that uses it if the caller says so.
func (s *server) pair(ctx context.Context, c caller, call *pairCall) (wireReply, error) {
	if !s.setPairing(true) {
		return wireReply{}, errors.New("another `blindpost pair` is waiting for a phone: end it first")
	}
	defer s.setPairing(false)
	if err := s.keepAppURL(call.Settings); err != nil {
		return wireReply{}, err
	}
	n, err := s.sessionFor(ctx, call.Settings)
	if err != nil {
		return wireReply{}, err
	}
	s.place.recordUnexported()
	if call.ConnectOnly {
		return wireReply{}, nil
	}
	if call.Introduction != nil {
		return s.pairIntroduced(ctx, c, n, *call.Introduction)
	}
	if _, taken := s.byName(n, call.Name); taken && call.Name != "" {
		return wireReply{}, fmt.Errorf("a phone is called %q already: choose another name, or give --replace instead of --name", call.Name)
	}
	// Discard the events that earlier pairings have left.
	for len(n.pairings) > 0 {
		<-n.pairings
	}
	for len(n.hellos) > 0 {
		<-n.hellos
	}
	key, err := s.admit(ctx, c, n, call.Name)
	if err != nil {
		return wireReply{}, err
	}
	// If the phone has no name yet, wait for its hello message, which supplies one, but for helloWait at most.
	for timeout := time.After(helloWait); !s.named(key); {
		select {
		case <-n.hellos:
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		break
	}
	s.carryAlarmsSoon(ctx, n)
	if call.Replacing {
		err = s.offerReplacement(ctx, c, n, key, call.Name == "")
	}
	return wireReply{Phone: s.name(key)}, err
}

// keepAppURL stores the app's address if nothing else differs. That needs no new connection, so it also works
// while requests are open.
func (s *server) keepAppURL(settings Settings) error {
	s.mu.Lock()
	stored := s.config.Settings
	s.mu.Unlock()
	changed := stored.AppURL != settings.AppURL
	stored.AppURL = settings.AppURL
	if !changed || stored != settings {
		return nil
	}
	return s.changeConfig(func(c *config) { c.Settings = settings })
}

// offerReplacement removes the phone that the caller names as the predecessor of a new one. A phone that has
// lost its storage has new keys, so only a person can tell that it is the same.
func (s *server) offerReplacement(ctx context.Context, c caller, n *session, key skald.PublicKey, takeName bool) error {
	others := slices.DeleteFunc(s.phones(n), func(p Phone) bool { return p.Key == key })
	if len(others) == 0 {
		return nil
	}
	c.reply(wireReply{Phone: s.name(key), Phones: others})
	var old string
	select {
	case v := <-c.verdicts:
		old = v.Replace
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !slices.ContainsFunc(others, func(p Phone) bool { return p.Name == old }) {
		return nil
	}
	_, err := s.remove(ctx, n, old)
	if _, still := s.byName(n, old); still || !takeName {
		return err
	}
	return errors.Join(err, s.changeConfig(func(c *config) { c.Names[key] = old }))
}

// setPairing reports whether it has changed anything.
func (s *server) setPairing(to bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.pairing
	s.pairing = to
	return was != to
}

// admit shows a code and returns the phone that has come in with it.
func (s *server) admit(ctx context.Context, c caller, n *session, name string) (key skald.PublicKey, err error) {
	agent := n.skald.Agent()
	window, err := agent.StartShortPairing(ctx, 0)
	if err != nil {
		return key, err
	}
	var r skald.PairingRequest
	defer func() {
		if err != nil {
			s.abandonPairing(agent, r)
		}
	}()
	code, err := window.QR.Marshal()
	if err != nil {
		return key, err
	}
	c.reply(wireReply{Code: string(code), Expires: window.Expires})
	select {
	case r = <-n.pairings:
	case <-time.After(time.Until(window.Expires)):
		return key, errors.New("the code has expired")
	case <-ctx.Done():
		return key, context.Cause(ctx)
	}
	key = r.Peer.Key
	if r.Peer.Status != skald.StatusAuthorized {
		if err := c.confirm(ctx, r); err != nil {
			return key, err
		}
		// A phone that has logged out has left its passkey in the settings.
		if err := s.pin(n, key, nil); err != nil {
			return key, err
		}
	}
	if name != "" { // first, because the hello may come at once
		if err := s.changeConfig(func(c *config) { c.Names[key] = name }); err != nil {
			return key, err
		}
	}
	// It fails if the relay has reported other keys while the person compared.
	err = agent.Approve(ctx, key, r.Fingerprint)
	if errors.Is(err, skald.ErrNotConnected) {
		err = &Failure{Text: "the phone is authorised here, but the connection broke before the relay confirmed it; the relay will be told on the next connection"}
	}
	if r.Peer.Status == skald.StatusAuthorized || r.Former == skald.StatusRevoked {
		s.restoreAlarmCopies(n)
	}
	return key, err
}

// abandonPairing turns away a phone that waits, and closes the window. Both are stored first, so they hold even if the
// relay does not hear of them.
func (s *server) abandonPairing(agent *skald.Agent, r skald.PairingRequest) {
	ctx, cancel := context.WithTimeout(s.ctx, cleanupWait)
	defer cancel()
	if r.Peer.Status == skald.StatusPending {
		_ = agent.Reject(ctx, r.Peer.Key)
	}
	_ = agent.StopPairing(ctx)
}

func (c caller) confirm(ctx context.Context, r skald.PairingRequest) error {
	p := &Pairing{Digits: r.Fingerprint.String()}
	if r.Former == skald.StatusDenied || r.Former == skald.StatusRevoked {
		p.Former = r.Former
	}
	c.reply(wireReply{Pairing: p})
	select {
	case v := <-c.verdicts:
		if !v.Allow {
			return errors.New("the phone was turned away")
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
