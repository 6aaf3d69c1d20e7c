// Package scenarios tests Agentknock on the whole relay. It runs the conformance suite in process and
// against the binary, and tests time-dependent behaviour in a synctest bubble.
package scenarios
