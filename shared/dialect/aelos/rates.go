package aelos

import (
	"blindpost/shared/base/rate"
	"blindpost/shared/gateway"
)

// Frames and bytes are counted in the memory of the process: a write to the table for
// every snapshot would cost more than the snapshot. With several processes a peer may use
// its limit once in each.

// counted names a counter: a kind, and the connection, the group and user, or the group that
// it is of.
type counted struct {
	what rateKind
	of   string
}

type rateKind byte

const (
	rateFrames    rateKind = iota // frames of a connection that no other kind counts
	rateSnapshots                 // snapshots of a boat, by connection
	rateHs2                       // hs2 of a boat, by connection
	rateCommands                  // commands of a connection, refused ones included
	rateBytes                     // bytes of commands, by user and boat
	rateSeats                     // newcomers for whom the seats of a user are asked
	rateHs1OfSub                  // handshakes of a user with a boat
	rateHs1                       // handshakes of all with a boat
)

// rateLimiter counts frames and handshakes in the memory of this process.
type rateLimiter struct {
	*base
	rates rate.Memory[counted]
}

// forgetRates forgets what was counted of a connection.
func (rl *rateLimiter) forgetRates(c gateway.Conn) {
	of := string(c)
	rl.rates.Forget(counted{rateFrames, of}, counted{rateSnapshots, of}, counted{rateHs2, of}, counted{rateCommands, of})
}

// within counts one frame.
func (rl *rateLimiter) within(what rateKind, of string, limit int64) bool {
	return rl.rates.Take(counted{what, of}, rl.core.Now(), 1, limit)
}

// hs2PerHs1 is how many hs2 a boat may send for each hs1 that may reach it. It is more
// than one because the windows of the two do not begin together, and because a process
// may see more of the one than of the other.
const hs2PerHs1 = 4

// takeHandshake counts an hs1 and reports whether it may reach the boat. One user gets a
// quarter of the limit, so that a guest cannot use up the handshakes of the others.
func (rl *rateLimiter) takeHandshake(p private) bool {
	all := rl.lim().Handshakes
	own := all
	if all > 0 {
		own = max(1, all/4)
	}
	return rl.within(rateHs1OfSub, p.group+p.sub, own) && rl.within(rateHs1, p.group, all)
}
