// Package wake shows that phones are woken: by the binary and from the stack, through
// stand-ins of the push providers that speak what the real ones speak.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package wake
