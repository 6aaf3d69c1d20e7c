package skald

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/test/util/alloctest"
)

func stateWithPeers(peers string) []byte {
	return fmt.Appendf(nil, `{"v":1,"role":"agent","seed":"%064x","peers":[%s]}`, 1, peers)
}

// ParseState stops at the first invalid peer, so a long damaged list costs at most ten times its size in memory.
func TestADamagedListOfPeersIsRefusedEarly(t *testing.T) {
	for _, unit := range []string{"0", "{}", "null"} {
		doc := stateWithPeers(strings.Repeat(unit+",", 100_000) + unit)
		alloctest.AtMost(t, 10*len(doc), func() {
			if _, err := ParseState(doc); !errors.Is(err, ErrState) {
				t.Errorf("ParseState with a list of %s as peers = %v, want ErrState", unit, err)
			}
		})
	}
}

func BenchmarkParseState(b *testing.B) {
	for _, count := range []int{4000, 40_000} {
		s := State{Role: RoleAgent}
		for i := range count {
			s.Peers = append(s.Peers, PeerState{Peer: Peer{Key: PublicKey{byte(i), byte(i >> 8)}, Status: StatusRevoked}})
		}
		doc, _ := encodeState(s)
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				if _, err := ParseState(doc); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
