package process

import (
	"context"
	"io"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// keepAlive serves a [ipc.KeepAliveCall] until its caller leaves. It does not count as an open call, so that it delays neither
// an upgrade nor a shutdown.
func (s *server) keepAlive(c caller) {
	defer func() { _ = c.conn.Close() }()
	release := context.AfterFunc(s.ctx, func() { _ = c.conn.Close() })
	defer release()
	s.keepAlives.Add(1)
	c.reply(ipc.Reply{Protocol: ipc.Version})
	_, _ = io.Copy(io.Discard, c.conn) // an error ends the call too
	s.keepAlives.Add(-1)
	offer(s.callsChanged, struct{}{})
}

// isKeptAlive reports whether a [ipc.KeepAliveCall] holds the process. None does in an outage: another user of the secret may
// reconnect first, and this process would then displace it without having a call. A refused process stays, because a new
// one would begin with quick attempts at each health check.
func (s *server) isKeptAlive() bool { return s.keepAlives.Load() > 0 && !s.inOutage.Load() }

// noteDisconnected records why a connection or an attempt has ended.
func (s *server) noteDisconnected(cause error) {
	s.inOutage.Store(!isRefusal(cause))
	offer(s.callsChanged, struct{}{})
}
