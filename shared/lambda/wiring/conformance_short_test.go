//go:build !aws && !race

package wiring_test

// longScenarios returns the scenarios that the short form of a suite skips, each with the reason. Under the race detector
// the suites need the tag aws, because they would add minutes to each run of CI.
func longScenarios(names ...string) map[string]string {
	skipped := map[string]string{}
	for _, name := range names {
		skipped[name] = "long scenarios need the tag aws"
	}
	return skipped
}
