//go:build !linux

package serve

import "os/user"

// isDenied is false, because only Linux has the service.
func isDenied(*user.User, string) bool { return false }
