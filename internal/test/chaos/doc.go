// Package chaos breaks and floods a running `blindpost serve` on purpose, and checks from outside that it
// keeps its promises. It needs the Go tool and the loopback interface, nothing else. The floods and the
// faults of the disk need Linux.
//
//	go test ./internal/test/chaos -run TestFaults -chaos -count=1 -v -timeout 10m   # under 5 minutes
//	go test ./internal/test/chaos -run TestFloods -chaos -count=1 -v -timeout 30m   # about 11 minutes
//
// With -short each takes one or two minutes. Without -chaos only the checkers themselves are tested.
// -seed repeats the random timings and orders of the faults, as far as the system lets it; -binary takes a
// relay that is built already, for instance with -race. One scenario is chosen with -run 'TestFaults/Kill'.
// -floods sets the duration of TestFloods/ManyAddresses, and -only selects one of its floods.
//
// # What it promises
//
//   - Every message is accounted for (ledger.go). Its sender numbers it, its recipient compares
//     every byte. A stored one counts as accepted when the relay has answered a request behind it,
//     on the same connection, and no error came; all that was accepted must arrive, nothing may
//     overtake, and nothing may come again that was confirmed.
//   - The faults are real: SIGKILL, a file system without space, system calls that take long or
//     fail, networks that go silent, thousands of sockets.
//   - The floods of unknown clients come from many addresses at once. Their relay has default settings,
//     600 descriptors, a disk of 200 MB and 256 MB of memory, which are monitored throughout. As root
//     the last two are a file system and a cgroup; otherwise the report says what took their place.
//   - Each flood must get as far as its abuse at least once, for example through the TLS handshake.
//     Meanwhile no legitimate client may be refused, be cut off or lose a message.
//   - Everything that the relay has logged, under faults at level debug, and everything that its metrics
//     have said is searched for payload, keys, tokens and nonces (search.go).
//   - Whether it passes does not depend on how fast the machine is: bounds on time are an order of
//     magnitude wider than what they watch, and only there to end what hangs.
//   - All relays are gone when it ends, however it ends.
//
// # Files
//
// ledger.go, message.go and search.go are the checkers. relay.go runs the binary, diskfaults_linux.go
// delays or fails its system calls; the network that can go silent is package tcpproxy. wire.go is
// a minimal WebSocket client, peer.go one connection of a member, member.go the agents and phones,
// traffic.go the members that keep sending through all faults, probe.go the bystanders, which measure
// latency, and library_linux_test.go those that use the client library. The scenarios are the tests, and
// floodkinds_linux_test.go lists the floods.
package chaos
