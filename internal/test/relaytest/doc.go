// Package relaytest is the fixture of the tests under shared/relay. A [World] is a relay for the Skald protocol with a
// fake clock, and with mocks of its WebSocket server (the front), its job queue and the push provider. Its peers are
// the [Actors], which tests name by index: 0 is the agent (the computer), and 1 and 2 are phones. Tests inject failures
// and races through the hooks of [Register], which run before or after each read and write of the relay's table.
//
// The names of tests use a few words besides those of docs/development/glossary.md. A letter is a mailbox.Message, a
// note is the record of a post, a look is the activity check, and the pump is the drain.
package relaytest
