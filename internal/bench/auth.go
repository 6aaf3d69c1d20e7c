package bench

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"blindpost/shared/client/skald"
)

// agents makes identities, each of which owns a namespace as an agent.
func (pool *connPool) agents(n int) ([]*skald.Identity, error) {
	ids := make([]*skald.Identity, n)
	err := pool.each(n, setupConcurrency, func(i int) (err error) {
		ids[i], err = skald.GenerateIdentity(rand.Reader)
		return err
	})
	return ids, err
}

// connectAll connects all agents, each to its own target.
func (pool *connPool) connectAll(ids []*skald.Identity, at []Target) ([]*conn, error) {
	conns := make([]*conn, len(ids))
	err := pool.each(len(ids), measuredConcurrency, func(i int) (err error) {
		conns[i], err = pool.connectAt(&at[i], skald.AgentAuth(ids[i]))
		return err
	})
	return conns, err
}

func (pool *connPool) leaveAll(conns []*conn) error {
	return pool.each(len(conns), setupConcurrency, func(i int) error {
		pool.leave(conns[i])
		return nil
	})
}

var errNotResumed = errors.New("the relay has not resumed a TLS session")

// authRate measures how fast known agents can connect and authenticate: TCP, TLS if the relay has it,
// upgrade, challenge, signature and AuthOk. In each round all agents connect, which is timed, and then
// disconnect, which is not. Rounds repeat until their times add up to measure. It returns the number
// of connections and the time taken. With resume, each agent resumes its last TLS session.
func (pool *connPool) authRate(relay Relay, what string, agents int, resume bool, measure time.Duration) (n uint64, l lap, err error) {
	ids, err := pool.agents(agents)
	if err != nil {
		return 0, lap{}, err
	}
	at := slices.Repeat([]Target{pool.target}, agents)
	if resume {
		for i := range at {
			at[i].TLS = pool.target.TLS.Clone()
			at[i].TLS.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		}
	}
	conns, err := pool.connectAll(ids, at) // registers the agents and warms up the relay
	if err != nil {
		return 0, lap{}, err
	}
	if err := pool.leaveAll(conns); err != nil {
		return 0, lap{}, err
	}
	done := relay.Measuring(what, measure)
	defer done()
	for l.took < measure {
		watch := startPart(relay)
		conns, err := pool.connectAll(ids, at)
		round := watch.stop()
		if err != nil {
			return 0, lap{}, err
		}
		if resume && slices.ContainsFunc(conns, func(c *conn) bool { return !c.nc.(*tls.Conn).ConnectionState().DidResume }) {
			return 0, lap{}, errNotResumed
		}
		n += uint64(len(conns))
		l.took += round.took
		l.cpu += round.cpu
		if err := pool.leaveAll(conns); err != nil {
			return 0, lap{}, err
		}
	}
	return n, l, nil
}
