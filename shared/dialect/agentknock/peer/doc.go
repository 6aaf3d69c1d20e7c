// Package peer is the former import path of the Agentknock client and device. Every name is an
// alias of the same name in package [agentknock], so the two can be mixed and are equally safe.
// A [Relay] follows no HTTP redirect.
//
// Deprecated: import blindpost/shared/client/agentknock.
package peer
