// Package chaos breaks a running `blindpost serve` on purpose and checks from outside that it keeps
// its promises. It needs the Go tool and the loopback interface, nothing else; scenarios that need
// Linux are reported as not run elsewhere.
//
//	go test ./internal/test/chaos -run TestChaos -chaos -count=1 -v -timeout 6m          # under 5 minutes
//	go test ./internal/test/chaos -run TestChaos -chaos -count=1 -v -timeout 3m -short   # under 1 minute
//
// Without -chaos only the checkers themselves are tested. -seed repeats the random timings and
// orders, as far as the system lets it; -binary takes a relay that is built already, for instance
// with -race. One scenario is chosen with -run 'TestChaos/Kill'.
//
// # What it promises
//
//   - Every message is accounted for (ledger.go). Its sender numbers it, its recipient compares
//     every byte. A stored one counts as accepted when the relay has answered a request behind it,
//     on the same connection, and no error came; all that was accepted must arrive, nothing may
//     overtake, and nothing may come again that was confirmed.
//   - The faults are real: SIGKILL, a file system without space, system calls that take long or
//     fail, networks that go silent, thousands of sockets.
//   - Everything that the relay has logged, at level debug, and everything that its metrics have
//     said is searched for payload, keys, tokens and nonces (search.go).
//   - Whether it passes does not depend on how fast the machine is: bounds on time are an order of
//     magnitude wider than what they watch, and only there to end what hangs.
//   - All relays are gone when it ends, however it ends.
//
// # Files
//
// ledger.go, message.go and search.go are the checkers. relay.go runs the binary, diskfaults_linux.go
// delays or fails its system calls; the network that can go silent is package tcpproxy. wire.go is
// a minimal WebSocket client, peer.go one connection of a member, member.go the agents and phones,
// traffic.go the members that keep sending through all faults, probe.go those that measure latency.
// The scenarios are the tests. The exported names are for package strangers.
package chaos
