// Package singlefault tests the functions by systematic fault injection. It has only tests.
//
// Each scenario drives our client libraries against the local stack, on fake time. A first run lists the scenario's AWS
// calls and Lambda invocations. The scenario then runs again for each of them and each kind of fault, with only that one
// fault, and must keep the promises of docs/relay/guarantees.md every time.
//
// Random faults seldom hit the one call that matters, which is why every call gets its turn. The call fails, loses its
// answer, hangs or kills its process. Calls to a Web Push service count too. The scenarios in singlefault_test.go cover
// pairing, phones that sleep or vanish, reconnecting, revocation, a stalled backlog, outages of a Web Push service, an
// alarm, a will, Agentknock and Aelos.
//
// One fault never fills the invocations of a function, and never reaches the limits of retries. So further tests keep
// trouble up for minutes. In outage_test.go a service hangs for five minutes from each call of a scenario on, for
// Agentknock, Aelos and alarms. outagecost_test.go measures what such an outage costs Skald's households. load_test.go has
// a sender at its rate limit, a queue that lags, and a crowd whose disconnects are lost.
//
// CI's gate runs the tests whose names contain DefaultStack, these included. The step faults-aws tests a stack whose
// invocations share no process, and one with jobs-queue and frame-function. The step faults-front runs the scenarios of
// singlefault_test.go behind the real binary front, as the stack configures it, and those of front_test.go with peers
// that do not acknowledge. It also counts the ClientPaired frames that each connection of an agent reads
// (notices_test.go).
//
// A failure names its run, such as DefaultStack/sleeping-phone/message-SendMessage-1-fails. Pass that name as FAULTS to
// `make test-faults` to repeat it.
package singlefault
