package process

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

// This file runs on a host, which is a computer that another one has named in `blindpost pair --ssh` or --via. The
// other computer, the introducer, passes on the public keys of its phone, so that the phone pairs with the host without
// a QR code.

const (
	// firstMessageWait is how long an introduced phone may take to connect. The app limits its connections per minute,
	// so with many hosts that takes a while.
	firstMessageWait = 5 * time.Minute
	firstMessagePoll = 50 * time.Millisecond
)

func (s *server) pairIntroduced(ctx context.Context, c caller, sess *session, in ipc.Introduction) (ipc.Reply, error) {
	var err error
	if !in.IsAlreadyPaired {
		err = s.admitIntroduced(ctx, c, sess, in)
	} else if slices.ContainsFunc(sess.skald.Phones(), in.HasKeysOf) {
		err = s.recordIntroduction(ctx, sess, in)
	} else {
		err = errors.New("no phone with these keys is paired")
	}
	if err != nil {
		return ipc.Reply{}, err
	}
	if err := s.awaitFirstMessage(ctx, in.Key); err != nil {
		return ipc.Reply{}, err
	}
	s.tryTransferAlarms(ctx, sess)
	if !sess.hasPhone(in.Replaces) || in.Replaces == in.Key {
		return ipc.Reply{}, nil
	}
	name := s.name(in.Replaces)
	_, err = s.removeByKey(ctx, sess, in.Replaces)
	if sess.hasPhone(in.Replaces) {
		return ipc.Reply{}, err
	}
	return ipc.Reply{}, errors.Join(err, s.changeConfig(func(c *statefile.Config) { c.Names[in.Key] = name }))
}

// admitIntroduced opens a pairing window, and approves the phone that uses it only if it has the introduced keys.
func (s *server) admitIntroduced(ctx context.Context, c caller, sess *session, in ipc.Introduction) (err error) {
	for len(sess.pairings) > 0 {
		<-sess.pairings
	}
	agent := sess.skald.Agent()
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
	c.reply(ipc.Reply{Code: hex.EncodeToString(window.QR.Token[:])})
	select {
	case r = <-sess.pairings:
	case <-time.After(time.Until(window.Expires)):
		return errors.New("the phone did not connect in time: keep the app open until it has paired")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !in.HasKeysOf(r.Peer) {
		return errors.New("the relay reported keys that do not match the phone's, so no phone was paired")
	}
	if r.Peer.Status != skald.StatusPending || r.Former != "" {
		return errors.New("the phone offered keys that were used here before, so it was not paired")
	}
	if err := s.recordIntroduction(ctx, sess, in); err != nil {
		return err
	}
	name := s.freeName(sess, in.Key, in.NameAtIntroducer)
	if err := s.changeConfig(func(c *statefile.Config) { c.Names[in.Key] = name }); err != nil {
		return err
	}
	// Approve fails if the relay has reported other keys for the phone since the check above.
	err = agent.Approve(ctx, in.Key, skald.FingerprintOf(window.QR.AgentKey, window.QR.AgentExchange, in.Key, in.Exchange))
	if errors.Is(err, skald.ErrNotConnected) {
		return nil // the relay is told with the next connection, and the caller waits for the phone
	}
	return err
}

// recordIntroduction stores the record of an introduction. It first removes any other pairing of the same phone,
// because the phone would otherwise count twice for --approvals.
func (s *server) recordIntroduction(ctx context.Context, sess *session, in ipc.Introduction) error {
	s.mu.Lock()
	records := s.config.Introduced
	s.mu.Unlock()
	for _, r := range records {
		isSamePhone := r.IntroducerID == in.IntroducerID && r.KeyAtIntroducer == in.KeyAtIntroducer
		if !isSamePhone || r.Key == in.Key {
			continue
		}
		if _, err := s.removeByKey(ctx, sess, r.Key); err != nil {
			return fmt.Errorf("failed to remove the phone's earlier pairing: %w", err)
		}
	}
	isOutdated := func(r statefile.IntroductionRecord) bool {
		return r.IntroducerID == in.IntroducerID && (r.KeyAtIntroducer == in.KeyAtIntroducer || r.Key == in.Key)
	}
	record := statefile.IntroductionRecord{IntroducerID: in.IntroducerID, KeyAtIntroducer: in.KeyAtIntroducer, NameAtIntroducer: in.NameAtIntroducer, Key: in.Key}
	return s.changeConfig(func(c *statefile.Config) {
		c.Introduced = append(slices.DeleteFunc(slices.Clone(c.Introduced), isOutdated), record)
	})
}

// awaitFirstMessage waits until a phone has sent its features, which proves that both ends have the same keys.
func (s *server) awaitFirstMessage(ctx context.Context, key skald.PublicKey) error {
	ctx, cancel := context.WithTimeout(ctx, firstMessageWait)
	defer cancel()
	for {
		s.mu.Lock()
		hasArrived := len(s.config.Features[key]) > 0
		s.mu.Unlock()
		if hasArrived {
			return nil
		}
		if backoff.Sleep(ctx, firstMessagePoll) != nil {
			return errors.New("the phone is authorised, but has not connected: open the app on it")
		}
	}
}
