package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald"
)

// identities is how many different agents and phones a schedule can have.
const identities = 32

// identity is a peer's key. Identities are the same in every schedule, and challenges recur, so
// that a signature is computed once and not once per connection.
type identity struct {
	*rawpeer.Identity
	index int
	hex   string
}

var allIdentities = sync.OnceValue(func() []*identity {
	out := make([]*identity, identities)
	for i := range out {
		seed := sha256.Sum256(fmt.Appendf(nil, "blindpost simulation identity %d", i))
		id := rawpeer.FromSeed(seed[:])
		out[i] = &identity{Identity: id, index: i, hex: hex.EncodeToString(id.Pub)}
	}
	return out
})

// newToken is the n-th pairing token of a schedule.
func newToken(n uint64) []byte {
	h := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("blindpost simulation token"), n))
	return h[:]
}

type signed struct {
	identity int
	nonce    [32]byte
}

var signatures sync.Map // signed to []byte

// cachedSign is Sign with a cache.
func (id *identity) cachedSign(nonce []byte) []byte {
	k := signed{identity: id.index}
	copy(k.nonce[:], nonce)
	if v, ok := signatures.Load(k); ok {
		return v.([]byte)
	}
	sig := id.Sign(nonce)
	signatures.Store(k, sig)
	return sig
}

var verified engine.Memo[bool]

// verify is the relay's signature check with a cache.
func verify(pub, msg, signature []byte) bool {
	valid, _ := verified.Of(slices.Concat(pub, msg, signature), func() (bool, error) { return skald.Verify(pub, msg, signature), nil })
	return valid
}
