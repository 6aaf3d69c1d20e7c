// Package daemon is how a command reaches the phones: through the background process, `blindpost daemon`, which owns
// the state and its connection to the relay. Most commands need only [NewClient], and [Client.Ask] or [Client.Notify].
//
// A [Client] cleans its input, starts the process if none runs, repeats a call whose process has ended, and decides what
// a reply means. Three packages below this folder have the rest:
//
//   - process is the background process. It and this package do not import each other.
//   - ipc has the calls, replies, warnings and errors that cross the socket between the two.
//   - statefile reads and writes the files of a state, and imports none of the others.
package daemon
