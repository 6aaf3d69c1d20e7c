// Package scenarios tests Aelos on the whole relay. It runs the conformance suite in process and
// against the binary, and tests the settings.
package scenarios
