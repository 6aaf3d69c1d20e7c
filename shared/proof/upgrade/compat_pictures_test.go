//go:build judges

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/mod/semver"

	"blindpost/internal/harness"
	"blindpost/internal/picturetest"
)

// After an upgrade, the new commands may still talk to the daemon of a release that cannot send pictures.
// `notify --picture` must then deliver the text alone, with a warning. `ask --picture` must exit with status 4,
// and the phone gets only a notice that the request could not be shown.
func TestCompatPictures(t *testing.T) {
	lacksPictures := func(r release) bool { return r.asks && semver.Compare(r.version, "v0.6.0") < 0 }
	eachUpgrade(t, mixed(lacksPictures), func(t *testing.T, r release, oldBinary, newBinary string) {
		photo := filepath.Join(t.TempDir(), "door.jpg")
		check(os.WriteFile(photo, picturetest.JPEG(picturetest.Photo(160, 120)), 0o600))
		// The relay is new, and the computer starts with the old commands.
		wantNone(t, computerBreaks(t, newBinary, oldBinary, func(c *computer) {
			// Before v0.3.0 there were no cards, so the phone must use the older list of requests.
			lacksCards := semver.Compare(r.version, "v0.3.0") < 0
			testPhone := c.pair(harness.PhoneOptions{List: lacksCards})
			c.start("ask", "Still there?") // an open request keeps the old daemon from being replaced
			testPhone.Request("Still there?")
			c.binary = newBinary // upgrade the commands
			c.start("notify", "--queue", "--picture", photo, "At the door").Ends(0, "the picture was left out", "older version")
			if got := testPhone.NextNote().Body; got != "At the door\n\n(A picture was left out.)" {
				c.Errorf("the notification is %q, want its text and a remark that the picture was left out", got)
			}
			c.start("ask", "--picture", photo, "Open?").Ends(4, "older version")
			if got := testPhone.NextNote().Body; !strings.Contains(got, "could not be shown") {
				c.Errorf("the notice is %q, want it to say that the request could not be shown", got)
			}
		}))
	})
}

// Today's binary must take over the pictures, repeating alarms and phone removals that a release has stored.
func TestCompatStoredPicturesRepeatsAndRemovals(t *testing.T) {
	storesThem := func(r release) bool { return semver.Compare(r.version, "v0.6.0") >= 0 }
	eachUpgrade(t, storesThem, func(t *testing.T, r release, oldBinary, newBinary string) {
		versions := harness.Versions{Command: oldBinary, Upgrade: newBinary, Oldest: r.version}
		testscript.Run(t, scriptParams("testdata/scripts/stored-pictures-repeats-removals.txtar", versions, ""))
	})
}
