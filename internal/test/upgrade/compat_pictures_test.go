//go:build long

package upgrade

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

// Today's binary must take over the pictures, repeating alarms and phone removals that a release has stored.
func TestCompatStoredPicturesRepeatsAndRemovals(t *testing.T) {
	eachUpgrade(t, sinceRepeat, func(t *testing.T, r release, oldBinary, newBinary string) {
		versions := harness.Versions{Command: oldBinary, Upgrade: newBinary, Oldest: r.version}
		testscript.Run(t, scriptParams("testdata/scripts/stored-pictures-repeats-removals.txtar", versions))
	})
}
