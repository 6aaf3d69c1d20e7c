// Package peer is the former import path of the Aelos boat and viewer. Every name is an alias
// of the same name in package [aelos], so the two can be mixed and are equally safe. [Dial]
// follows no HTTP redirect.
//
// Deprecated: import blindpost/shared/client/aelos.
package peer
