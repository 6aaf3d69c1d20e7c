//go:build aws

package wiring_test

import "testing"

// longScenarios skips none of the scenarios, because the tag aws selects the whole suites.
func longScenarios(...string) map[string]string { return nil }

// This runs the Aelos suite through a front that carries binary messages.
func TestAelosConformanceBinaryFront(t *testing.T) {
	runAelos(t, true)
}
