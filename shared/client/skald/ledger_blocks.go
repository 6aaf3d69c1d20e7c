package skald

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// This file reserves blocks of send counters. A save writes the whole state, and a message to one peer is often followed
// by one to each. So the save that reserves a block for one peer also reserves one for each peer that has run out.
// A peer gets no further block until it has used or lost that one.

// peerSpacing is the distance between the blocks that one save starts from the clock. They share one random offset:
// with an offset each, two copies of a state with 1,000 peers would have 1,000 chances to overlap. They must not share
// counters, because a client can claim another's exchange key, and its messages are then sealed with the same key.
const peerSpacing = slotHalf / 1024 // there are at most maxPeers

// maxUnusedAlone is how many unused peers get their first blocks from a save each. A reservation ends a peer's being
// unused, after which it cannot change its exchange key, and Forget keeps its place. So a few are worth their saves.
const maxUnusedAlone = 16

var errCountersExhausted = errors.New("the message counters are exhausted")

// block is reserveBlock counters of one peer.
type block struct {
	peer  int // its index in the state
	start uint64
	// fromClock says that start is a new point in the current slot.
	fromClock bool
}

func (b block) overflows() bool { return b.start > maxCounter-reserveBlock }

// isWithin reports whether the block ends in a slot. A block within the current slot is safe even if it cannot be
// saved, because a later process starts in a later slot.
func (b block) isWithin(slot uint64) bool {
	return slot > 0 && (b.start+reserveBlock)>>slotBits == slot
}

// needsBlock reports whether a peer's next counter must come from a new block.
func (l *ledger) needsBlock(p *PeerState, slot uint64) bool {
	used := l.used[p.Key]
	return used >= p.SendReserved || (l.byClock && slot<<slotBits > used+1+maxCounterLag)
}

// reserveLocked starts a new block for the peer at an index of the state, and for the others that can share its save.
// slot is the current one.
func (l *ledger) reserveLocked(peer int, slot uint64) error {
	blocks, err := l.planBlocks(peer, slot)
	if err != nil {
		return err
	}
	err = l.updateCountersLocked(blocks[0].isWithin(slot), func(s *State) {
		for _, b := range blocks {
			s.Peers[b.peer].SendReserved = b.start + reserveBlock - 1
		}
	})
	if err != nil {
		return err
	}
	for _, b := range blocks {
		key := l.state.Peers[b.peer].Key
		l.used[key] = b.start - 1
		if b.fromClock {
			l.slots[key] = slot
		}
	}
	return nil
}

// planBlocks returns the blocks of one save, beginning with that of peer. If that block is within the slot, all are, so
// a peer whose counters are ahead of the clock cannot stop the others when the disk is full.
func (l *ledger) planBlocks(peer int, slot uint64) ([]block, error) {
	offset, err := l.random()
	if err != nil {
		return nil, err
	}
	first, err := l.nextBlock(peer, slot, offset)
	if err != nil {
		return nil, err
	}
	if first.overflows() {
		return nil, errCountersExhausted
	}
	blocks := []block{first}
	for _, other := range l.othersInNeed(peer, slot) {
		b, err := l.nextBlock(other, slot, offset)
		if err != nil {
			return nil, err
		}
		if !b.overflows() && (b.isWithin(slot) || !first.isWithin(slot)) {
			blocks = append(blocks, b)
		}
	}
	return blocks, nil
}

// othersInNeed returns the indexes of the other authorised peers that need a block. An inbox reserves for all its
// phones before each call anyway, so it spares no unused ones.
func (l *ledger) othersInNeed(peer int, slot uint64) []int {
	var others, unused []int
	for i := range l.state.Peers {
		switch p := &l.state.Peers[i]; {
		case i == peer || p.Status != StatusAuthorized || !l.needsBlock(p, slot):
		case p.unused():
			unused = append(unused, i)
		default:
			others = append(others, i)
		}
	}
	if l.byClock || len(unused) >= maxUnusedAlone {
		return append(others, unused...)
	}
	return others
}

// nextBlock returns a block that begins at the peer's first unused counter, or above.
func (l *ledger) nextBlock(peer int, slot, offset uint64) (block, error) {
	key := l.state.Peers[peer].Key
	next := l.used[key] + 1
	switch {
	case l.used[key] >= maxCounter: // a stored counter may be so high that a jump would wrap around
		return block{peer: peer, start: maxCounter}, nil
	case slot > 0 && slot<<slotBits > next:
		start := slot<<slotBits + (offset+uint64(peer)*peerSpacing)%slotHalf
		return block{peer: peer, start: start, fromClock: true}, nil
	case slot > 0 && slot == l.slots[key]:
		return block{peer: peer, start: next}, nil
	}
	jump, err := l.random()
	return block{peer: peer, start: next + jump%maxCounterJump}, err
}

func (l *ledger) random() (uint64, error) {
	var b [8]byte
	if _, err := io.ReadFull(l.rand, b[:]); err != nil {
		return 0, fmt.Errorf("failed to generate a counter: %w", err)
	}
	return binary.BigEndian.Uint64(b[:]), nil
}
