// Package scenarios has the end-to-end tests of the Skald relay. It runs the conformance suite
// against an in-process relay and against the binary, and the scenarios that depend on time in a
// synctest bubble.
//
// The fixtures are in world_test.go, namespace_test.go and peer_test.go. In the tests, w is the
// relay with its surroundings, and h a namespace.
package scenarios
