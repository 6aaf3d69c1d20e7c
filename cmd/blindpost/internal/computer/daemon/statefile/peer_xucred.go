//go:build darwin || freebsd

package statefile

import "golang.org/x/sys/unix"

// peerUser returns the user of the process at the other end of a Unix socket.
func peerUser(socket uintptr) (int, error) {
	credentials, err := unix.GetsockoptXucred(int(socket), unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(credentials.Uid), nil
}
