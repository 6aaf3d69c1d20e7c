package skald

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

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

// Whatever an encoder remembers, it writes the present state, and the same bytes as encoding/json.
func TestAnEncoderWritesEachChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var e stateEncoder
		s := manyPeers(3)
		added := len(s.Peers)
		somePeer := func(t *rapid.T) int { return rapid.IntRange(0, len(s.Peers)).Draw(t, "peer") }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				s.Peers = slices.Insert(s.Peers, somePeer(t), numberedPeer(added))
				added++
			},
			"remove": func(t *rapid.T) {
				i := somePeer(t)
				s.Peers = slices.Delete(s.Peers, i, min(i+1, len(s.Peers)))
			},
			"count": func(t *rapid.T) {
				if i := somePeer(t); i < len(s.Peers) {
					s.Peers[i].SendReserved = rapid.Uint64().Draw(t, "counter")
				}
			},
			"open a window": func(*rapid.T) { s.Window = &Window{Expires: time.UnixMilli(5)} },
			"": func(t *rapid.T) {
				got, err := e.encode(s)
				if err != nil {
					t.Fatal(err)
				}
				parsed, err := ParseState(got)
				if err != nil || !slices.Equal(parsed.Peers, s.Peers) || !reflect.DeepEqual(parsed.Window, s.Window) {
					t.Fatalf("encode = %s, %v, want the state %+v", got, err, s.Peers)
				}
				var d stateDocument
				_ = json.Unmarshal(got, &d) // ParseState has accepted it
				d.Peers = append(peerDocuments{}, d.Peers...)
				if want, _ := json.MarshalIndent(d, "", "  "); !bytes.Equal(got, append(want, '\n')) {
					t.Fatalf("encode = %s, want %s", got, want)
				}
			},
		})
	})
}

// BenchmarkReceive stores the counter of one received message, which writes the whole state.
func BenchmarkReceive(b *testing.B) {
	for _, count := range []int{10, 1000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			store, err := OpenFileStore(filepath.Join(b.TempDir(), "state.json"))
			if err != nil {
				b.Fatal(err)
			}
			defer store.Close()
			s := manyPeers(count)
			l := newLedger(store, s, nil)
			for counter := uint64(10); b.Loop(); counter++ {
				if err := l.accept(s.Peers[count/2].Key, counter, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkParseState(b *testing.B) {
	for _, count := range []int{4000, 40_000} {
		s := State{Role: RoleAgent}
		for i := range count {
			s.Peers = append(s.Peers, PeerState{Key: PublicKey{byte(i), byte(i >> 8)}, Status: StatusRevoked})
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
