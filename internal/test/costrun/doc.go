// Package costrun measures what the relay uses on AWS in a day. The functions serve real peers
// against emulators that count everything AWS charges for. The day takes seconds, because it runs
// in a testing/synctest bubble. The emulators answer with AWS's assumed latencies (see
// assumed_test.go), so the billed time of the functions is counted too.
//
// Package cost stores the counts and prices them. TestCounts compares them with a new run.
//
// `make grow` simulates a busy hour under an account's quotas, and checks a scaling model against
// it. `make test-delivery` sends 10,000 stored messages while frames are reordered and refused,
// Lambda throttles, connections break and processes die.
//
// TestEveryHouseholdRingsAfter400Days leaves households idle, and TestCostOfSilence counts the
// requests of that time.
package costrun
