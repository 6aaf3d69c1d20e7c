// Package skaldclient is the former API of the Skald agent and client, implemented by package
// [skald]. Most names are aliases; the documentation of that package applies. Both read and write
// the same state files.
//
// # Where this API is less safe
//
//   - [Agent.Approve], [Allow] and [AutoApprove] compare no fingerprint. A dishonest relay can
//     pair a client of its own, or substitute an exchange key and read the messages.
//   - [AutoApprove] also readmits a denied or revoked client that the relay reports during a
//     pairing window.
//   - A [Message] is delivered however old it is, so a relay can hold it back. Check
//     [Payload].Fresh.
//   - Delivery is not acknowledged. Send returns nil when the frame is written, and the message
//     can still be lost with the connection.
//
// # Behaviour inherited from package skald
//
//   - A client that the relay reports without an open pairing window is not stored. The event is
//     a [Fault], not a [PairingRequested].
//   - Send counters follow the clock instead of starting at 1. A custom [Store] must keep all 64
//     bits of them.
//   - HTTP redirects are not followed.
//
// Deprecated: import blindpost/shared/client/skald, and compare fingerprints when pairing.
package skaldclient
