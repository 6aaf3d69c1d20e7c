package chaos

import (
	"encoding/hex"
	"fmt"
	"net"
	"runtime"
	"sync/atomic"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// member is an agent or a phone.
type member struct {
	*rawpeer.Identity
	id    uint32 // names it in messages
	ns    rawpeer.Namespace
	agent bool
}

// group is an agent and its phones.
type group struct {
	agent  *member
	phones []*member
}

// memberFactory creates members, and registers their keys and tokens as secrets.
type memberFactory struct {
	secrets secretList
	last    atomic.Uint32
}

func (p *memberFactory) member(what string) *member {
	id := p.last.Add(1)
	m := &member{Identity: rawpeer.New(fmt.Sprintf("%s %d", what, id)), id: id}
	p.secrets.Add("the Ed25519 key of "+m.Name, m.Pub)
	p.secrets.Add("the X25519 key of "+m.Name, m.Exchange)
	p.secrets.Add("the seed of "+m.Name, m.Private.Seed())
	return m
}

// newAgent makes an agent. The relay does not know it yet.
func (p *memberFactory) newAgent() *member {
	m := p.member("agent")
	m.agent = true
	m.ns = m.Namespace()
	p.secrets.Add("the namespace of "+m.Name, m.ns)
	return m
}

// newPhone makes a phone that may become a client of an agent.
func (p *memberFactory) newPhone(agent *member) *member {
	m := p.member("phone")
	m.ns = agent.ns
	m.Token = hex.EncodeToString(rawpeer.Random(32))
	p.secrets.Add("the device token of "+m.Name, []byte(m.Token))
	return m
}

// newToken makes a pairing token.
func (p *memberFactory) newToken() []byte {
	token := rawpeer.Random(32)
	p.secrets.Add("a pairing token", token)
	return token
}

// auth is how a member says who it is.
func (m *member) auth() *skaldpb.Auth {
	if m.agent {
		return m.AsAgent()
	}
	return m.AsClient(m.ns)
}

// ownAddress gives each member a loopback address of its own, so that limits per
// address hold as they do for clients all over the world. Only Linux has all of
// 127.0.0.0/8 by itself; elsewhere the limit has to be lifted.
func ownAddress(m *member) dialOptions {
	if runtime.GOOS != "linux" {
		return dialOptions{}
	}
	return dialOptions{from: net.IPv4(127, byte(1+m.id>>16), byte(m.id>>8), byte(m.id))}
}
