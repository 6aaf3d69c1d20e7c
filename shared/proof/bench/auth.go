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
func (f *fleet) agents(n int) ([]*skald.Identity, error) {
	ids := make([]*skald.Identity, n)
	err := f.each(n, openers, func(i int) (err error) {
		ids[i], err = skald.GenerateIdentity(rand.Reader)
		return err
	})
	return ids, err
}

// enterAll connects all agents, each to its own target.
func (f *fleet) enterAll(ids []*skald.Identity, at []Target) ([]*conn, error) {
	conns := make([]*conn, len(ids))
	err := f.each(len(ids), rush, func(i int) (err error) {
		conns[i], err = f.enterAt(&at[i], skald.AgentAuth(ids[i]))
		return err
	})
	return conns, err
}

func (f *fleet) leaveAll(conns []*conn) error {
	return f.each(len(conns), openers, func(i int) error {
		f.leave(conns[i])
		return nil
	})
}

var errNotResumed = errors.New("the relay has not resumed a TLS session")

// authRate measures connections that are opened and authenticated per second: TCP,
// TLS if the relay has it, upgrade, challenge, signature, AuthOk. The agents are
// known to the relay. They all connect, one round; they all leave, which is not
// measured; and again, until the rounds have taken as long as is to be measured.
// With resume, each agent resumes the TLS session of its last connection.
func (f *fleet) authRate(relay Relay, what string, agents int, resume bool, measure time.Duration) (n uint64, l lap, err error) {
	ids, err := f.agents(agents)
	if err != nil {
		return 0, lap{}, err
	}
	at := slices.Repeat([]Target{f.target}, agents)
	if resume {
		for i := range at {
			at[i].TLS = f.target.TLS.Clone()
			at[i].TLS.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		}
	}
	conns, err := f.enterAll(ids, at) // they become known, and everything warm
	if err != nil {
		return 0, lap{}, err
	}
	if err := f.leaveAll(conns); err != nil {
		return 0, lap{}, err
	}
	done := relay.Measuring(what, measure)
	defer done()
	for l.took < measure {
		watch := startPart(relay)
		conns, err := f.enterAll(ids, at)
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
		if err := f.leaveAll(conns); err != nil {
			return 0, lap{}, err
		}
	}
	return n, l, nil
}
