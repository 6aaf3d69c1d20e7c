// Package agentknock speaks Agentknock v1 on top of the core: the upgrade paths of clients and of
// devices, their frames, the HTTP endpoints of a device, and the rules between them. Its specification
// is the client-relay protocol, and for devices the page about the device.
//
// # The protocol
//
// A client (a computer) talks to a device (a phone) in exchanges of up to three messages: the client's
// request, the device's response, and the client's completion. A completion that does not wait for the
// response aborts the exchange. An exchange is live until it is settled or has expired.
//
// The sender of a message gets an ack once the relay has stored it, and the message is then accepted.
// When the recipient acks it in turn, it is delivered, and the sender gets a receipt. A peer that has
// reconnected sends a resume to ask for the state of an exchange.
//
// A device registers itself by claiming an id with a token, and sets an address: a second id, at which
// new clients find it. An IP address is called a network address here. A new client's first exchange is
// its initial pairing, or pairing for short. The pairing attempt is what its first connection fixes: the
// id, the address and the token. The client is pending until the device activates it, and enrolled after.
//
// # Terms
//
// docs/development/glossary.md defines the terms that all protocols share, such as member, epoch, drain and wake.
// These are the terms of this package's code:
//
//   - A command is what a frame asks of an exchange. A step is the change that results, as it is written
//     in one transaction. A fault is a refusal that the peer is told in an error frame.
//   - To greet a device is to post push_registration, the first frame of its connection.
//   - The window is the flow control of a device's connection. Each frame in flight to the device takes
//     a slot in it. A flush posts what has waited for a slot, and a drain is the flushes up to caught_up.
//   - A control frame is any frame of the relay other than a message. An answer is one that replies to
//     a frame of the device. A probe holds an answer back, to learn whether the device is waiting for it.
//   - A message is late if the device has not acked it in time. Its exchange is then behind, or
//     deprioritized: it is delivered after the others.
//   - A placeholder is stored when a client resumes an exchange that does not exist. It blocks a request
//     that the resume has overtaken.
//
// # What it promises
//
//   - An ack means that the message is stored: it is sent only after the durable write has returned.
//   - The first payload accepted for a message is the only one that is ever delivered for it, byte
//     for byte as it was received.
//   - An exchange is always in one of the states of the specification. One function decides every
//     transition; see [Exchange.Next].
//   - An exchange that has ended stays ended: no message, acknowledgement or repetition reopens it,
//     and no exchange begins under an id that was used.
//   - A device gets the completion of an exchange only when it has acknowledged the request, or
//     immediately after the request.
//
// # Structure
//
// [Dialect] (agentknock.go) wires these parts, each of which uses only earlier ones:
//
//	store         reads a device's items (store.go), and writes each change of an exchange in one
//	              transaction (step*.go, quotas.go)
//	outbox        posts frames (outbox.go, control.go), delivers the backlog (drain.go, flush.go) and asks
//	              for pushes (wake.go); it limits what is in flight to a device (window*.go, probe.go)
//	exchanges     applies commands to exchanges (command.go, exchanges*.go, decide.go, machine.go), and
//	              limits pairings (pairings.go)
//	sockets       lists the connections of clients (sockets.go)
//	registry      owns devices, addresses and clients, and answers upgrades (registry*.go)
//	frameHandler  turns frames into commands, and answers them (dispatch.go, client.go, device.go)
//	httpAPI       serves the endpoints of devices (http.go, guess.go, attestation.go)
//
// To follow a request, read dispatch.go, client.go, exchanges.go and outbox.go in that order.
//
// The wire format is in frame.go, json*.go, path.go and ids.go, and the stored format in keys.go,
// attributes.go, exchangerecord.go, index.go, clientrecord.go and session.go. operate.go and check.go serve the
// operator's commands. Only Lambda needs lambda.go, placeholder.go, ack_order.go and swapped_acks.go: there
// handlers overlap or die, and frames are reordered.
//
// # How it keeps its data
//
// A device is a group of the core with one member, the device itself: that gives it its one current
// connection, its presence and its push token. Clients are not members, because they may have
// several connections at once.
//
// All other data of a device is in one partition per generation of the device:
//
//	n                  counters: last exchange number, open exchanges, stored bytes
//	c/CLIENT           a client: token (hashed), state, counters of its own
//	e/REQUEST          an exchange: its authoritative state
//	o/NUMBER           an index of live exchanges, in the order of acceptance; the entry
//	                   is deleted or expires when the exchange ends
//	p/REQUEST/KIND     a payload that waits for its recipient
//	g/WHAT             the number of guesses in this minute, see guess.go
//
// One transaction changes an exchange, on condition that the version of its item is the one that
// was read. It changes the other items too, so that they agree after a crash. Frames are posted
// after it; a later handler that finds that they may not have been posted posts them again.
//
// Exchanges of initial pairings have limits of their own as well: every client that knows the
// address can begin them, so they may use only a part of the device's; see pairingShare.
//
// Counters only grow: neither an ack nor an expiry writes them. They are recounted when they reach
// a limit, so a refusal is based on what is really stored. They are never too low. Without the
// decrements, an ack writes three items instead of five.
//
// Within one process all handlers of a device run one after another (they lock its member). That
// only keeps the number of repeated frames small; correctness does not need it.
package agentknock
