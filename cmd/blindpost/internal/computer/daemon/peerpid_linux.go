package daemon

import "golang.org/x/sys/unix"

// peerPID returns the id of the process that listens at the other end of a Unix socket, also before it has accepted the
// connection. The kernel gives the id in the caller's PID namespace, and 0 for a process outside it.
func peerPID(socket uintptr) int {
	credentials, err := unix.GetsockoptUcred(int(socket), unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return unknownPID
	}
	return int(credentials.Pid)
}
