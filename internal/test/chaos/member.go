package chaos

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync/atomic"

	"blindpost/internal/test/suite"
	"blindpost/shared/client/skald"
)

// member is an agent or a phone.
type member struct {
	*skald.Identity
	id     uint32 // names it in messages
	name   string
	ns     skald.NamespaceID
	agent  bool
	device string // push token
}

// Format prints the name, whatever the verb; the identity would print its key.
func (m *member) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, m.name) }

// group is an agent and its phones.
type group struct {
	agent  *member
	phones []*member
}

// memberFactory creates members, and registers their keys and tokens as secrets.
type memberFactory struct {
	secrets *suite.Secrets
	last    atomic.Uint32
}

func (p *memberFactory) member(what string) *member {
	id, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		panic(fmt.Sprintf("chaos: %v", err)) // crypto/rand does not fail
	}
	m := &member{Identity: id, id: p.last.Add(1)}
	m.name = fmt.Sprintf("%s %d", what, m.id)
	key := id.PublicKey()
	exchange := id.ExchangeKey()
	seed := id.Seed()
	p.secrets.Add("the Ed25519 key of "+m.name, key[:])
	p.secrets.Add("the X25519 key of "+m.name, exchange[:])
	p.secrets.Add("the seed of "+m.name, seed[:])
	return m
}

// newAgent makes an agent. The relay does not know it yet.
func (p *memberFactory) newAgent() *member {
	m := p.member("agent")
	m.agent = true
	m.ns = m.Namespace()
	p.secrets.Add("the namespace of "+m.name, m.ns[:])
	return m
}

// newPhone makes a phone that may become a client of an agent.
func (p *memberFactory) newPhone(agent *member) *member {
	m := p.member("phone")
	m.ns = agent.ns
	var token [32]byte
	_, _ = rand.Read(token[:])
	m.device = hex.EncodeToString(token[:])
	p.secrets.Add("the device token of "+m.name, []byte(m.device))
	return m
}

// newToken makes a pairing token.
func (p *memberFactory) newToken() (token skald.PairingToken) {
	_, _ = rand.Read(token[:])
	p.secrets.Add("a pairing token", token[:])
	return token
}

// auth is how a member says who it is.
func (m *member) auth() skald.AuthFunc {
	if m.agent {
		return skald.AgentAuth(m.Identity)
	}
	return skald.ClientAuth(m.Identity, m.ns, m.device, skald.PlatformIOS)
}

// introduce is how a phone asks to be paired.
func (m *member) introduce(token skald.PairingToken) skald.AuthFunc {
	return skald.PairingAuth(m.Identity, m.ns, token, m.device, skald.PlatformIOS)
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
