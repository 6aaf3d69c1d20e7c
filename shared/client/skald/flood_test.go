package skald

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/shortform"
	"blindpost/shared/dialect/skald/skaldpb"
)

// An agent's memory stays bounded when the relay floods it while OnEvent is blocked. The bound is that of the
// event queue: 8 MiB, or queueGrowth times that while a request awaits its answer.
func TestFloodsAreBounded(t *testing.T) {
	shortform.Skip(t)
	long := strings.Repeat("x", 900_000)
	for name, f := range map[string]*skaldpb.RelayFrame{
		"errors": {Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: long[:400_000], Message: long[:400_000]}}},
		"sealed messages with a huge nonce": {Frame: &skaldpb.RelayFrame_Message{
			Message: &skaldpb.Message{Peer: make([]byte, 32), Nonce: []byte(long), Ciphertext: make([]byte, 17)}}},
		"sealed messages": {Frame: &skaldpb.RelayFrame_Message{
			Message: &skaldpb.Message{Peer: make([]byte, 32), Nonce: make([]byte, 12), Ciphertext: []byte(long)}}},
		"challenges":  {Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: []byte(long)}}},
		"auth errors": {Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "x", Message: long}}},
		"pairings of strangers": {Frame: &skaldpb.RelayFrame_ClientPaired{
			ClientPaired: &skaldpb.ClientPaired{ClientEd25519Pub: make([]byte, 32), ClientX25519Pub: []byte{9, 31: 0}}}},
	} {
		for _, asking := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, asking %v", name, asking), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { flood(t, f, asking) })
			})
		}
	}
}

// flood sends f 110 times, which is about 100 MB for the large frames. If asking is set, a request is pending
// meanwhile.
func flood(t *testing.T, f *skaldpb.RelayFrame, asking bool) {
	r := newPipeRelay(t)
	r.misbehave(hooks{intercept: func(_ *fakePeer, f *skaldpb.RelayFrame) bool { return f.GetPairingStop() != nil }})
	busy := make(chan struct{})
	blocked := false
	agent := r.agent(t, func(c *AgentConfig) {
		record := c.OnEvent
		c.RequestTimeout = time.Hour
		c.OnEvent = func(ctx context.Context, e Event) {
			if _, ok := e.(Declared); ok && !blocked {
				blocked = true
				<-busy
			}
			_, isFault := e.(Fault)
			_, isSealed := e.(SealedMessage)
			if !isFault && !isSealed {
				record(ctx, e)
			}
		}
	})
	synctest.Wait()
	if asking {
		go func() { _ = agent.StopPairing(context.Background()) }() // is not answered
		synctest.Wait()
	}
	before := heap()
	p := r.peer(agent.Identity().PublicKey())
	for range 110 {
		p.out <- f
	}
	synctest.Wait()
	// Allow 8 MiB extra for the test's own frame and the one that is being read.
	limit := uint64(queueBytes + 8<<20)
	if asking {
		limit = queueGrowth*queueBytes + 8<<20
	}
	after := heap()
	if grown := after - min(before, after); grown > limit {
		t.Errorf("the heap grew by %d MiB, which is over the limit", grown>>20)
	}
	r.misbehave(hooks{})
	close(busy)
	if !asking {
		synctest.Wait()
		if agent.current() == nil {
			t.Error("the agent is disconnected after the flood, want it connected")
		}
	}
	agent.stop()
}

// A Conn counts what frames take in memory, and not what they take on the wire.
func TestConnBoundsListsOfNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		c, err := Dial(t.Context(), r.url, r.dial)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Abort()
		id := mustIdentity(t, 1)
		if _, err := c.Authenticate(t.Context(), AgentAuth(id)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		list := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceList{
			PresenceList: &skaldpb.PresenceList{Online: make([][]byte, 400_000)}}}
		before := heap()
		for range 20 {
			r.peer(id.PublicKey()).out <- list
		}
		synctest.Wait()
		// The last frame may go beyond the limit, and one more is on its way.
		after := heap()
		if grown := after - min(before, after); grown > 2*connInbox+24<<20 {
			t.Errorf("the heap grew by %d MiB, which is over the limit", grown>>20)
		}
	})
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
