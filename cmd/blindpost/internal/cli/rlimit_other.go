//go:build !linux && !darwin

package cli

// RaiseFileLimit has nothing to do here.
func RaiseFileLimit(uint64) error { return nil }

// OpenFiles is unknown here.
func OpenFiles() uint64 { return 0 }
