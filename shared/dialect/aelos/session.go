package aelos

import (
	"encoding/binary"
	"strings"
	"time"

	"blindpost/shared/relay/core"
)

// This file keeps what a hello has established in the connection's record, so that later frames need no token.

// session is the state of an authenticated peer. It is stored in core.Conn.Private.
type session struct {
	role       string
	proto      int
	group      string // identifies the boat; see groupOf
	sub        string // identifies the user; see subOf
	mayCommand bool   // whether the viewer may send commands
	expires    time.Time
	// hello is the id of the hello frame, by which a redelivery of it is recognised.
	hello string
	// counted says that the metrics already include this connection. It is set last, so the hello is then complete.
	counted bool
	// org is the value for roster.Org. It is not stored with the connection, so only the handler of
	// the hello has it.
	org string
}

// The stored form is decoded with every frame, so it has fixed offsets instead of JSON: a
// byte of flags, the version of the protocol, when the token expires, the group, the
// user (see subOf), the id of the hello.
const (
	flagViewer = 1 << iota
	flagMayCommand
	flagCounted
)

// Offsets and lengths in the stored form, in bytes. A group ends in a SHA-256 hash of 64 hex digits.
const (
	expiresAt = 2
	groupAt   = expiresAt + 8
	groupLen  = len(Partition) + 64
	subAt     = groupAt + groupLen
	subLen    = 16
	helloAt   = subAt + subLen
)

// sessionOf decodes the record of a connection; false if the peer has not authenticated yet.
func sessionOf(c *core.Conn) (session, bool) {
	b := c.Private
	if len(b) < helloAt {
		return session{}, false
	}
	sess := session{
		role: roleBoat, proto: int(b[1]), mayCommand: b[0]&flagMayCommand != 0, counted: b[0]&flagCounted != 0,
		expires: time.Unix(int64(binary.BigEndian.Uint64(b[expiresAt:])), 0),
		group:   string(b[groupAt:subAt]), sub: string(b[subAt:helloAt]), hello: string(b[helloAt:]),
	}
	if b[0]&flagViewer != 0 {
		sess.role = roleViewer
	}
	return sess, strings.HasPrefix(sess.group, Partition)
}

// put encodes sess into the record of c, which the caller then saves.
func (sess session) put(c *core.Conn) {
	b := make([]byte, groupAt, helloAt+len(sess.hello))
	if sess.role == roleViewer {
		b[0] |= flagViewer
	}
	if sess.mayCommand {
		b[0] |= flagMayCommand
	}
	if sess.counted {
		b[0] |= flagCounted
	}
	b[1] = byte(sess.proto)
	binary.BigEndian.PutUint64(b[expiresAt:], uint64(sess.expires.Unix()))
	c.Private = append(append(append(b, sess.group...), sess.sub...), sess.hello...)
}
