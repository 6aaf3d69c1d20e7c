//go:build !aws && !race

package wiring_test

// longStories returns the stories that the short form of a suite skips, each with the reason. The race detector gets
// no form by default, because it would add minutes to each run of CI.
func longStories(names ...string) map[string]string {
	skipped := map[string]string{}
	for _, name := range names {
		skipped[name] = "only `make test-functions` runs the long ones"
	}
	return skipped
}
