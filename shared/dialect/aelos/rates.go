package aelos

import (
	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
)

// This file has the rate limits of Aelos. Frames and bytes are counted in the memory of the process, because a write
// to the table for every snapshot would cost more than the snapshot. With several processes a peer may use its limit
// once in each. Limits.Commands itself is counted by the core; see chargeCommand.

// rateKey identifies a rate counter: its kind, and the connection, user or group that it belongs to.
type rateKey struct {
	what rateKind
	of   string
}

type rateKind byte

const (
	rateFrames    rateKind = iota // frames of a connection that no other kind counts
	rateSnapshots                 // snapshots of a boat, by connection
	rateHs2                       // handshake replies (hs2) of a boat, by connection
	rateCommands                  // commands of a connection, refused ones included
	rateBytes                     // bytes of commands, by user and boat
	rateSeats                     // attempts to evict a silent viewer from a full boat, by user and boat
	rateHs1OfSub                  // handshakes of a user with a boat
	rateHs1                       // handshakes of all users with a boat
)

// rateLimiter counts frames and handshakes in the memory of this process.
type rateLimiter struct {
	*base
	rates rate.Memory[rateKey]
}

// forgetRates deletes the counters of a connection.
func (rl *rateLimiter) forgetRates(c gateway.Conn) {
	of := string(c)
	rl.rates.Forget(rateKey{rateFrames, of}, rateKey{rateSnapshots, of}, rateKey{rateHs2, of}, rateKey{rateCommands, of})
}

// take counts one frame, and reports whether it is within limit.
func (rl *rateLimiter) take(what rateKind, of string, limit int64) bool {
	return rl.rates.Take(rateKey{what, of}, rl.deps.Now(), 1, limit)
}

// hs2PerHs1 is the limit on a boat's handshake replies (hs2), as a multiple of the limit on viewers'
// requests (hs1). It is above one because the two rate windows do not begin together, and because one
// process may see more replies than requests.
const hs2PerHs1 = 4

// takeHandshake counts an hs1 and reports whether it may reach the boat. One user gets a
// quarter of the limit, so that a guest cannot use up the handshakes of the others.
func (rl *rateLimiter) takeHandshake(sess session) bool {
	all := rl.lim().Handshakes
	own := all
	if all > 0 {
		own = max(1, all/4)
	}
	within := rl.take(rateHs1OfSub, sess.group+sess.sub, own)
	if !within {
		return false
	}
	return rl.take(rateHs1, sess.group, all)
}

// takeCommandBytes counts the bytes of a user's command or identify, and reports whether they are within the
// limit. The limit always allows one frame of the largest size.
func (rl *rateLimiter) takeCommandBytes(sess session, size int) bool {
	l := rl.lim()
	most := l.CommandBytes
	if most != 0 {
		most = max(most, l.MaxFrame)
	}
	return rl.rates.Take(rateKey{rateBytes, sess.group + sess.sub}, rl.deps.Now(), int64(size), most)
}
