//go:build !linux && !darwin && !freebsd

package statefile

import "os"

// peerUser assumes this user, because these systems do not name the peer of a Unix socket in a portable way.
// Only the permissions of the socket's directory keep other users out there.
func peerUser(uintptr) (int, error) { return os.Geteuid(), nil }
