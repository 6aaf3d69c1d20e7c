package serve

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/util/unixsocket"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
)

// serveSocket lets the relay's own user connect without the proxy, if the relay is behind one on this computer.
// Any local user could take over a loopback port while the relay is stopped, but not a socket in its data folder.
func serveSocket(ctx context.Context, v settings.Values, node *standalone.Node, log *slog.Logger) (stop func()) {
	if !localrelay.HasSocket(v) {
		return func() {}
	}
	folder := settings.DataDir.Of(v)
	l, err := unixsocket.Listen(folder, localrelay.SocketName)
	if err != nil {
		log.Warn("this computer's commands reach the relay only through its proxy", "error", err)
		return func() {}
	}
	go func() {
		if err := node.Serve(ctx, loopbackListener{l}); err != nil {
			log.Error("the socket for this computer's commands is no longer served", "error", err)
		}
	}()
	return func() { _ = os.Remove(filepath.Join(folder, localrelay.SocketName)) }
}

// loopbackListener makes its connections count as those of the proxy on loopback, whose headers are trusted.
type loopbackListener struct{ net.Listener }

func (l loopbackListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return loopbackConn{conn}, nil
}

type loopbackConn struct{ net.Conn }

func (loopbackConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(localrelay.Loopback(), 0))
}
