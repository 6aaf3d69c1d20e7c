// Package aelos implements both ends of the Aelos relay protocol: a boat that publishes its
// instruments, and a viewer that watches them, with their end-to-end encryption. It is written from
// the specification (section numbers are those of aelos-relay-protocol.md) and shares no code with
// the relay's dialect, so that each checks the other.
//
// A boat needs [Dial], [Boat] and [Sampler]. A viewer needs [Dial], [Viewer] and [DecodeSnapshot].
// Each has a [KeyPair], and a token from [Mint]. The program in examples/aelos has both ends.
//
// # What it promises
//
//   - The handshake and the sealing of section 5 are the real ones. They are compared with
//     libsodium, and with the vectors of RFC 5869.
//   - [Boat], [Viewer] and [Sampler] do no input or output: they take messages and return messages,
//     so they run over a WebSocket ([Dial]), in a simulation, or by hand. Their randomness and the
//     time are given to them.
//   - Frames of the relay are checked: a frame that is not in the schema, or not allowed for this
//     end, is an error. A payload that does not open is reported and leaves the session as it is.
//   - A snapshot of a [Sampler] fits into one frame of 64 KiB, also on API Gateway.
//   - Memory is bounded: a message has at most 2 MiB, a boat at most 10,000 viewers, and a sampler
//     at most 1 MiB of readings. Pings, reconnecting and backoff are left to the caller.
//
// The specification does not define the plaintext of commands, their outcomes and identify, or the
// service that gives each end the other's public key. They are the application's.
//
// Nor does it define the encoding of the handshake's bytes. Here it is standard base64 with
// padding; the relay does not decode it.
package aelos
