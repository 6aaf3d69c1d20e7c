// Package historyrig lets the released function rig.Cloud reach internal/test/history/cloudhistory, which only packages
// below functions may import.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package historyrig

import (
	"testing"

	"blindpost/internal/test/history"
	"blindpost/internal/test/history/cloudhistory"
	"blindpost/shared/relay"
)

// Start runs the Lambda handlers in t's synctest bubble, for the randomized test plan p. plant, if set, injects a
// deliberate bug by changing each process's relay options.
func Start(t *testing.T, p history.Plan, plant func(*relay.Options, func() *relay.Relay)) history.Relay {
	return cloudhistory.Start(t, p, cloudhistory.Planted{Relay: plant})
}
