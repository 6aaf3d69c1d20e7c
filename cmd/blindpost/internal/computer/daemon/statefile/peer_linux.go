package statefile

import "golang.org/x/sys/unix"

// peerUser returns the user of the process at the other end of a Unix socket.
func peerUser(socket uintptr) (int, error) {
	credentials, err := unix.GetsockoptUcred(int(socket), unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(credentials.Uid), nil
}
