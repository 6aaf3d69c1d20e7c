package skald

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/dialect/skald/skaldpb"
)

// This file is the agent's part of a will. It needs no stored state, because the relay shows what it has in its AuthOk.

// willID is the id by which the relay tells the will from other alarms.
const willID = "blindpost's will"

// The pauses after failures, which are mostly refusals for a quota.
const (
	firstWillRetry   = 15 * time.Second
	longestWillRetry = 30 * time.Minute
)

// agentWill is what an agent knows of its will from one connection to the next. Only the current willKeeper uses it.
type agentWill struct {
	body json.RawMessage
	// lastLabel is that of the last set, and nil before the first.
	lastLabel []byte
}

// willKeeper keeps the relay's copy of the will right during one connection.
type willKeeper struct {
	a *Agent
	l *link
	// stored is what the relay has, and nil if that is not known.
	stored *skaldpb.Alarm
	// ended names the last absence whose end the clients have been sent, by its silent_since_ms.
	ended uint64
}

// keepWill looks at the will each time that the relay has accepted the list of clients.
func (a *Agent) keepWill(l *link) {
	k := &willKeeper{a: a, l: l, stored: l.will}
	var unfollowed uint64 // the first version of the list that the will has not followed
	failures := 0
	for {
		version, known, err := k.awaitList(unfollowed)
		if err != nil {
			return
		}
		if l.will == nil {
			k.report(fmt.Errorf("%w: this relay keeps no wills, so its operator must upgrade it", ErrWill))
			return
		}
		err = k.update(k.recipients(), known)
		k.stored = nil // a client that pairs again loses its copy, although the list stays the same
		switch {
		case err == nil:
			unfollowed = version + 1
			failures = 0
			continue
		case l.ctx.Err() != nil || errors.Is(err, ErrNotConnected):
			return
		}
		k.report(err)
		failures++
		if backoff.Sleep(l.ctx, backoff.After(failures, firstWillRetry, longestWillRetry)) != nil {
			return
		}
	}
}

func (k *willKeeper) report(err error) { k.l.q.push(Fault{Err: err}, 0) }

// awaitList waits until the relay has accepted this version of the list, or a later one. It returns that version, and how
// many of its clients the relay knows.
func (k *willKeeper) awaitList(least uint64) (version uint64, known int, _ error) {
	err := k.a.mu.await(k.l.ctx, func() bool {
		version = k.a.declared
		known = k.a.known
		return k.a.declaredOn == k.l && version >= least
	})
	return version, known, err
}

// recipients returns the clients that are to get the will.
func (k *willKeeper) recipients() []Peer {
	clients := slices.DeleteFunc(k.a.Peers(), func(p Peer) bool { return p.Status != StatusAuthorized })
	if len(clients) <= maxWillClients {
		return clients
	}
	k.report(fmt.Errorf("%w: only the %d newest of %d clients get it", ErrWill, maxWillClients, len(clients)))
	slices.SortStableFunc(clients, func(p, q Peer) int { return p.PairedAt.Compare(q.PairedAt) })
	return clients[len(clients)-maxWillClients:]
}

// update makes the relay hold a copy for each of the clients, of which it knows so many, and ends a reported absence.
//
// The copies are restored before the end is sent, or a device that dies in between would seem to be back for ever. The
// relay reports the absence until the second set names it, so a crash repeats the end instead of losing it.
func (k *willKeeper) update(clients []Peer, known int) error {
	if known == 0 || k.isCurrent(clients, known) {
		return nil
	}
	answer, err := k.set(clients)
	if err != nil {
		return err
	}
	since := answer.GetAlarms()[0].GetSilentSinceMs()
	if since == 0 {
		return nil
	}
	relayNow := time.UnixMilli(int64(answer.GetRecipients().GetNowMs()))
	if err := k.sendEnd(clients, since, relayNow); err != nil {
		return fmt.Errorf("failed to send the end of the will: %w", err)
	}
	k.ended = since
	_, err = k.set(clients)
	return err
}

// isCurrent reports whether the stored will has not fired, and was made from this configuration for these clients.
func (k *willKeeper) isCurrent(clients []Peer, known int) bool {
	stored := k.stored.GetLabel()
	hasAllCopies := len(k.stored.GetCopies()) == min(known, len(clients))
	if len(stored) < NonceSize || !hasAllCopies || k.stored.GetSilentSinceMs() != 0 {
		return false
	}
	// A relay that was restored from a backup has an earlier will. If that has fired since, the clients would drop it as a copy.
	if last := k.a.will.lastLabel; last != nil && !bytes.Equal(last, stored) {
		return false
	}
	label, err := k.label([NonceSize]byte(stored), clients)
	return err == nil && bytes.Equal(label, stored)
}

// label returns the nonce, and a keyed hash of all from which the will is made.
func (k *willKeeper) label(nonce [NonceSize]byte, clients []Peer) ([]byte, error) {
	info := fmt.Appendf(nil, "will\x00%x %d %x", nonce, k.a.willSeconds, []byte(k.a.will.body))
	for _, client := range clients {
		info = slices.Concat(info, client.Key[:], client.Exchange[:])
	}
	hash, err := derive(k.a.id.seed[:], alarmSalt, string(info))
	return append(nonce[:], hash...), err
}

// set replaces the stored will, and returns the relay's answer, which lists it.
func (k *willKeeper) set(clients []Peer) (*skaldpb.Alarms, error) {
	will, err := k.seal(clients)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrWill, err)
	}
	if len(will.GetCopies()) == 0 { // all clients were just revoked, and another list follows
		return &skaldpb.Alarms{Alarms: []*skaldpb.Alarm{will}}, nil
	}
	k.a.will.lastLabel = will.GetLabel()
	f, err := k.l.ask(k.l.ctx, &skaldpb.RelayFrame{AlarmCommand: &skaldpb.AlarmCommand{Set: will}}, replyAlarms)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrWill, err)
	case len(f.GetAlarms().GetAlarms()) != 1:
		return nil, fmt.Errorf("%w: %w: the answer does not list the will", ErrWill, ErrProtocol)
	}
	return f.GetAlarms(), nil
}

// seal makes a will with a new id, and encrypts it for each client that is still authorised.
func (k *willKeeper) seal(clients []Peer) (*skaldpb.Alarm, error) {
	t := transport{k.a}
	nonce, err := t.alarmNonce()
	if err != nil {
		return nil, err
	}
	label, err := k.label(nonce, clients)
	if err != nil {
		return nil, err
	}
	p, err := k.a.NewPayload(KindWill, nil)
	if err != nil {
		return nil, err
	}
	p.Body = k.a.will.body
	plaintext, err := p.Marshal()
	if err != nil {
		return nil, err
	}
	will := &skaldpb.Alarm{Id: []byte(willID), DelaySeconds: k.a.willSeconds, Label: label, SilentSinceMs: k.ended}
	for _, client := range clients {
		sealed, err := t.sealAlarmCopy(client.Key, plaintext)
		if errors.Is(err, ErrUnknownPeer) {
			continue
		}
		if err != nil {
			return nil, err
		}
		will.Copies = append(will.Copies, MessageFrame(client.Key, sealed, false).GetMessage())
	}
	return will, nil
}

// sendEnd gives its messages the hints of an alarm, so that a full mailbox drops the will before its end.
func (k *willKeeper) sendEnd(clients []Peer, since uint64, relayNow time.Time) error {
	if err := k.awaitOwnClock(relayNow); err != nil {
		return err
	}
	end, err := NewPayload(k.a.rand, k.a.ledger.now(), KindWillEnd, map[string]uint64{"offline_since": since})
	if err != nil {
		return err
	}
	for _, client := range clients {
		receipt, err := k.a.Submit(k.l.ctx, client.Key, end, Expendable, HighPriority)
		if err == nil {
			err = receipt.Wait(k.l.ctx)
		}
		switch {
		case errors.Is(err, ErrUnknownPeer) || IsCode(err, CodeNotFound): // the client is gone
		case IsCode(err, CodeQueueFull): // that may last for days, and each further try would ring the other clients
			k.report(fmt.Errorf("failed to send the end of the will to %v: %w", client.Key, err))
		case err != nil:
			return err
		}
	}
	return nil
}

// maxEndSkew is how wrong the date of an end may be. The rest of [Freshness] is for its wait in a mailbox.
const maxEndSkew = 24 * time.Hour

// awaitOwnClock waits until this device's clock is fit to date an end.
//
// After a power cut, a device without a battery for its clock connects with an old time. Its clients would drop the end for
// its date or its counter, and it would count as sent. Such a clock is behind by at least the absence. It gets clockGrace
// to be corrected, and a clock that is still far off after that is an error.
func (k *willKeeper) awaitOwnClock(relayNow time.Time) error {
	answered := time.Now()
	lag := func() time.Duration { return relayNow.Add(time.Since(answered)).Sub(k.a.ledger.now()) }
	for lag() >= minWillAfter && time.Since(k.l.connectedAt) < clockGrace {
		if err := backoff.Sleep(k.l.ctx, clockPoll); err != nil {
			return err
		}
	}
	if skew := lag().Abs(); skew > maxEndSkew {
		return fmt.Errorf("this computer's clock must be corrected first, because it differs from the relay's by %v", skew.Round(time.Minute))
	}
	return nil
}
