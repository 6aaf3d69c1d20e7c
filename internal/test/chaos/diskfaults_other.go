//go:build !linux

package chaos

// runHeld does nothing, because intercepting system calls needs Linux.
func runHeld() bool { return false }
