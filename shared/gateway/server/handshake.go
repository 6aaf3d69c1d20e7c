package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"blindpost/internal/util/fair"
	"blindpost/shared/gateway"
)

// handshakes limits how many TLS handshakes compute at a time. A handshake is the most expensive
// request that an unauthenticated client can make. A thousand in parallel would each take a
// thousand times as long, and none would end within the handshake timeout. With a limit the first
// ones succeed under any load, and addresses take turns, so one that floods delays only itself.
//
// A turn begins when the ClientHello is read, so that a silent peer holds none. It ends with the
// first write, which is the server's answer, or after maxWait: a handshake that waits for a
// certificate to be fetched uses no CPU.
type handshakes struct {
	turns *fair.Turns[netip.Prefix]
	// perIP is how many handshakes of one address may compute or wait for a turn; 0 is no cap.
	// limits reports whether that cap applies to an address.
	perIP   int
	limits  func(netip.Addr) bool
	refused func()
	// maxWait is how long a handshake waits for its turn. Clients do not wait much
	// longer, and a handshake for a client that has gone is wasted.
	maxWait time.Duration
}

var errBusy = errors.New("too many TLS handshakes at once")

func newHandshakes(s *Server) *handshakes {
	return &handshakes{
		turns: fair.New[netip.Prefix](handshakeTurns()), maxWait: handshakeTimeout / 2,
		perIP:   s.o.HandshakesPerIP,
		limits:  func(ip netip.Addr) bool { return !s.trusts(ip) },
		refused: func() { s.o.Observer.Limited(LimitHandshakes) },
	}
}

func handshakeTurns() int { return 2 * runtime.GOMAXPROCS(0) }

// limit makes a TLS configuration wait for turns. The listener must be a
// [corkListener].
func (h *handshakes) limit(c *tls.Config) {
	next := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if k, ok := hello.Conn.(*corkConn); ok && !isACMEChallenge(hello) {
			if err := h.begin(hello.Context(), k); err != nil {
				return nil, err
			}
		}
		if next == nil {
			return nil, nil
		}
		return next(hello)
	}
}

// isACMEChallenge recognises the TLS-ALPN-01 challenge of a certificate authority
// (RFC 8737). It needs no turn: handshakes that hold a turn may be waiting for its
// result, and it leads to no connection.
func isACMEChallenge(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == "acme-tls/1"
}

// begin waits for a turn and gives it to the connection.
func (h *handshakes) begin(ctx context.Context, k *corkConn) error {
	ip := addrOf(k)
	at := gateway.Subscriber(ip)
	limit := h.perIP
	if !ip.IsValid() || !h.limits(ip) {
		limit = 0
	}
	ctx, cancel := context.WithTimeout(ctx, h.maxWait)
	defer cancel()
	if err := h.turns.Take(ctx, at, limit); err != nil {
		if errors.Is(err, fair.ErrFull) {
			h.refused()
		}
		return errBusy
	}
	k.turn.begin(func() { h.turns.Done(at) })
	k.turn.endAfter(h.maxWait)
	return nil
}

// turn is one connection's permit to compute its handshake.
type turn struct {
	mu      sync.Mutex
	release func() // gives the turn back; nil if the connection holds none
	over    bool   // the connection has written or closed: it gets no turn
	timer   *time.Timer
}

func (t *turn) begin(release func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		release()
		return
	}
	t.release = release
}

// end gives the turn back, if the connection holds one.
func (t *turn) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	if t.release != nil {
		t.release()
		t.release = nil
	}
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

func (t *turn) endAfter(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.release != nil {
		t.timer = time.AfterFunc(d, t.end)
	}
}
