// Package singlefault tests the functions by systematic fault injection. It has only tests.
//
// Each scenario drives our client libraries against the local stack, on fake time. A first run lists the scenario's AWS
// calls and Lambda invocations. The scenario then runs again for each of them and each kind of fault, with only that one
// fault, and must keep the promises of docs/guarantees.md every time.
package singlefault
