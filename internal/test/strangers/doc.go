// Package strangers floods a running `blindpost serve` from many addresses at once, in every way
// that is open to an unknown client, while legitimate groups, each an agent with two phones, use it
// through the real client library. It needs the Go tool and a loopback interface with all of
// 127.0.0.0/8, which Linux has. Package chaos runs the binary, and its ledger checks the messages.
//
//	go test -tags strangers ./internal/test/strangers -run TestStrangers -strangers 10m -count=1 -v -timeout 20m
//
// # What it promises
//
//   - The relay is the binary in a process of its own with default settings: the flags only say
//     where it is, and that it takes its metrics on another port.
//   - It has 600 descriptors, a disk of 200 MB and 256 MB of memory. As root on Linux these are a
//     file system of that size and a cgroup; elsewhere the report says what took their place.
//   - Every group has an address of its own. Each live and each stored message of it is
//     numbered, and must arrive once and in order; a refusal, a broken connection or an error of
//     the relay is a fault.
//   - Disk, descriptors and memory are monitored throughout. Each flood must get as far as its abuse
//     at least once, for example through the TLS handshake or through authentication.
//   - Whether it passes does not depend on how fast the machine is. The latency of live messages is
//     printed, but not checked.
package strangers
