package history

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
)

// loneViewer is a viewer behind API Gateway whose frames stay in its socket's channel.
func loneViewer() *viewer {
	h := &History{House: Cloud, began: time.Now(), rand: rand.New(rand.NewPCG(1, 1))}
	a := &aelosWorkload{h: h, handshakes: map[string]*handshake{}}
	v := a.newViewer("viewer", true, "")
	v.sock = &socket{peer: v.peer, up: simplexLink{h: h, latency: time.Millisecond}, out: make(chan ws.Frame, 16)}
	v.visit = &visit{socket: v.sock}
	v.online = true
	return v
}

// A payload's recorded time must be when it really reaches the gateway, because the order check compares these
// times. Here a 5 s network stall is lifted early, so the timer of a later frame delivers the payload.
func TestPayloadIsTimedWhenTheFrontGetsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := loneViewer()
		var p *payloadFrame
		v.h.do(func() {
			v.sock.up.stalled = 5 * second
			p = v.a.send(v.sock, command, &handshake{visit: v.visit})
		})
		time.Sleep(second)
		v.h.do(func() {
			v.sock.up.stalled = 0
			v.sock.json(control{T: "ping"})
		})
		<-v.sock.out
		v.h.do(func() {
			if early := v.h.now() - p.given; early > time.Millisecond {
				t.Errorf("the payload is timed %v too early", early)
			}
		})
	})
}

// After two overlapping handshakes the viewer must start a third, because the order of the answers does not
// tell which of the two the boat received last.
func TestViewerShakesHandsAgainAfterAnOverlap(t *testing.T) {
	for _, first := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			v := loneViewer()
			v.h.do(func() {
				both := []*handshake{v.hs1(), v.hs1()}
				v.answered(both[first])
				v.answered(both[1-first])
				v.answered(v.handshake)
				if len(v.a.handshakes) != 3 {
					t.Errorf("answer %d comes first: %d handshakes, want 3", first, len(v.a.handshakes))
				}
			})
		})
	}
}
