// Package wake tests that the binary and the stack wake phones, using mock push providers that
// speak the real protocols.
package wake
