package daemon

import (
	"context"
	"errors"
	"io"

	"blindpost/shared/client/skald"
)

// KeepAlive keeps the background process of a secret from exiting for idleness, until ctx or that process ends. It never
// starts a process, which would take the connection back from another user of the secret. The process of a state file
// stays long enough by itself.
func (c Client) KeepAlive(ctx context.Context) {
	if p, err := c.place(); err == nil && p.IsSecret() {
		_, _ = c.attempt(ctx, new(keepAliveCall)) // after a failure the next call starts a process as usual
	}
}

// keepAlive serves a [keepAliveCall] until its caller leaves. It does not count as an open call, so that it delays neither
// an upgrade nor a shutdown.
func (s *server) keepAlive(c caller) {
	defer func() { _ = c.conn.Close() }()
	release := context.AfterFunc(s.ctx, func() { _ = c.conn.Close() })
	defer release()
	s.keepAlives.Add(1)
	c.reply(wireReply{Protocol: protocolVersion})
	_, _ = io.Copy(io.Discard, c.conn) // an error ends the call too
	s.keepAlives.Add(-1)
	offer(s.callsChanged, struct{}{})
}

// isKeptAlive reports whether a [keepAliveCall] holds the process. None does in an outage: another user of the secret may
// reconnect first, and this process would then displace it without having a call. A refused process stays, because a new
// one would begin with quick attempts at each health check.
func (s *server) isKeptAlive() bool { return s.keepAlives.Load() > 0 && !s.inOutage.Load() }

// noteDisconnected records why a connection or an attempt has ended.
func (s *server) noteDisconnected(cause error) {
	e, isFromRelay := errors.AsType[*skald.RelayError](cause)
	isRefusal := isFromRelay && e.Auth
	s.inOutage.Store(!isRefusal)
	offer(s.callsChanged, struct{}{})
}
