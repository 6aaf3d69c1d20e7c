//go:build judges

package upgrade

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/mod/semver"

	"blindpost/internal/test/harness"
)

// Today's binary must take over the pictures, repeating alarms and phone removals that a release has stored.
func TestCompatStoredPicturesRepeatsAndRemovals(t *testing.T) {
	storesThem := func(r release) bool { return semver.Compare(r.version, "v0.6.0") >= 0 }
	eachUpgrade(t, storesThem, func(t *testing.T, r release, oldBinary, newBinary string) {
		versions := harness.Versions{Command: oldBinary, Upgrade: newBinary, Oldest: r.version}
		testscript.Run(t, scriptParams("testdata/scripts/stored-pictures-repeats-removals.txtar", versions, ""))
	})
}
