package skald

// The ledger rejects a replayed message by comparing its counter with the last one received. With
// Config.AtLeastOnce that counter is saved only after OnEvent has returned. Until then, replays are checked
// against an in-memory copy of the peer's counters, which also covers the messages that still wait in the event
// queue.

// ahead is a peer's state as it will be when all its messages in the event queue are handled.
type ahead struct {
	PeerState
	// pairings counts how often the peer has paired again since the copy was made.
	pairings int
}

// reserve is like accept, but does not save the counter until commit is called.
func (l *ledger) reserve(key PublicKey, counter uint64, ts int64) (commit func() error, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.state.peer(key)
	if p == nil {
		return nil, ErrUnknownPeer
	}
	a := l.ahead[key]
	if a == nil {
		a = &ahead{PeerState: *p}
		l.ahead[key] = a
	}
	if err := a.checkReplay(counter, ts); err != nil {
		return nil, err
	}
	a.ReceiveSeen = counter
	a.NewestTS = max(a.NewestTS, ts)
	pairings := a.pairings
	return func() error {
		return l.update(func(s *State) error {
			p := s.peer(key)
			switch {
			case p == nil:
				return errNoChange
			case a.pairings == pairings:
				p.ReceiveSeen = counter
			default: // the message predates the last pairing, after which counters may restart at 1
				p.PairedTS = max(p.PairedTS, ts)
				if counter >= firstDated {
					p.DatedSeen = max(p.DatedSeen, counter)
				}
			}
			p.NewestTS = max(p.NewestTS, ts)
			return nil
		})
	}, nil
}

// pairedAgain applies restartReceiveCounter to the unsaved copy. Call it after saving that change.
func (l *ledger) pairedAgain(key PublicKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.ahead[key]; a != nil {
		a.restartReceiveCounter()
		a.pairings++
	}
}
