package statefile

import (
	"errors"
	"fmt"
	"net"
)

// ErrForeignPeer says that the other end of the socket is not known to be this user's.
var ErrForeignPeer = errors.New("the socket belongs to another user, so its answers cannot be trusted")

// CheckPeer checks the user at the other end of a connection. The check of the socket's directory is not enough:
// whoever can write the directory above it can swap it between that check and the connection.
func CheckPeer(conn *net.UnixConn, want int) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeignPeer, err)
	}
	var user int
	var userErr error
	err = raw.Control(func(socket uintptr) { user, userErr = peerUser(socket) })
	if err = errors.Join(err, userErr); err != nil {
		return fmt.Errorf("%w: %w", ErrForeignPeer, err)
	}
	if user != want {
		return fmt.Errorf("%w: user %d listens there; keep the state in a directory that only you can write", ErrForeignPeer, user)
	}
	return nil
}
