package conformance

import (
	"testing"
	"time"

	"blindpost/internal/test/suite"
)

// expirySlack is how much later than announced something may expire. The protocol's times are whole
// seconds, and a relay may store them as such.
const expirySlack = 1100 * time.Millisecond

// leeway is the time for a few round trips, with a cold start of a function on a busy machine.
// A timeout or TTL that a scenario has to beat is no shorter.
const leeway = 5 * time.Second

// eventually polls for an effect that no frame announces.
func eventually(t *testing.T, what string, happened func() bool) {
	t.Helper()
	suite.Eventually(t, waitTimeout, what, happened)
}

// pushesTo returns the pushes to a token so far.
func (r *relay) pushesTo(token string) []Push {
	var got []Push
	for _, push := range r.Pushes() {
		if push.Token == token {
			got = append(got, push)
		}
	}
	return got
}
