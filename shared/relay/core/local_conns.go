package core

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// localConns is the connRuntime of one process; runtime.go documents that interface. localConns keeps rate
// limits, addresses and the latest envelope numbers in memory, because they end with their connection, and no
// connection outlives the process.
type localConns struct {
	env     *Env
	rates   rate.Memory[connBudget]
	senders senderCache

	mu        sync.Mutex
	addresses map[gateway.Conn]netip.Addr
	envelopes map[gateway.Conn]int64 // see Conn.LastEnvelope
}

type connBudget struct {
	conn   gateway.Conn
	budget budget
}

func newLocalConns(env *Env) *localConns {
	return &localConns{env: env, addresses: map[gateway.Conn]netip.Addr{}, envelopes: map[gateway.Conn]int64{}}
}

func (l *localConns) opened(id gateway.Conn, ip netip.Addr) {
	if !ip.IsValid() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addresses[id] = ip
}

func (l *localConns) forget(id gateway.Conn) {
	l.senders.forget(id)
	l.rates.Forget(connBudget{id, messageBudget}, connBudget{id, controlBudget})
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.addresses, id)
	delete(l.envelopes, id)
}

func (l *localConns) address(id gateway.Conn) netip.Addr {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addresses[id]
}

// cacheEnvelope keeps the number in memory. Writing the record would also force the next frame to reread it.
func (l *localConns) cacheEnvelope(id gateway.Conn, number int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.envelopes[id] = number
}

func (l *localConns) restore(c *Conn) {
	if !c.acks {
		return // only a peer that acknowledges sends envelopes
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c.envelope = max(c.envelope, l.envelopes[c.ID])
}

// mayOpen reports whether a connection that a call to the front has found gone may still be opening. It needs no
// timeout: our own front reports every end, and waits indefinitely for a Connect.
func (l *localConns) mayOpen(id gateway.Conn, _, _ time.Time) bool { return !l.env.Front.Gone(id) }

// take counts a frame against a rate limit. save is always false, because the count is not part of the record.
func (l *localConns) take(c *Conn, b budget, limit int64) (ok, save bool) {
	return l.rates.Take(connBudget{c.ID, b}, l.env.Now(), 1, limit), false
}

func (l *localConns) budgetIn(c *Conn, b budget) time.Duration {
	return l.rates.Left(connBudget{c.ID, b}, l.env.Now())
}

// The remaining methods have nothing to do. No message store adds attributes to a record here, so a Put erases none, and
// our own front reports the close code that the relay has sent. So the record need not say who has closed; see
// close.go.

func (*localConns) saveOp(put table.Op) table.Op                                     { return put }
func (*localConns) saved(gateway.Conn)                                               {}
func (*localConns) dropUnsavedCounts(gateway.Conn)                                   {}
func (*localConns) uncountFrame(*Conn)                                               {}
func (*localConns) recordClose(context.Context, *Conns, gateway.Conn) (*Conn, error) { return nil, nil }
