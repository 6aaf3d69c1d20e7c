// Package wake tests that the binary and the stack wake phones, using mock push providers that
// speak the real protocols.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package wake
