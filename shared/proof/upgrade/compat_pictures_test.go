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

// An older background process sends the text of a notification without its picture, and only a notice for a request.
func TestCompatPictures(t *testing.T) {
	lacksPictures := func(r release) bool { return r.asks && semver.Compare(r.version, "v0.6.0") < 0 }
	eachUpgrade(t, lacksPictures, func(t *testing.T, r release, old, now string) {
		door := filepath.Join(t.TempDir(), "door.jpg")
		check(os.WriteFile(door, picturetest.JPEG(picturetest.Photo(160, 120)), 0o600))
		wantNone(t, computerBreaks(t, now, old, func(c *computer) {
			lacksCards := semver.Compare(r.version, "v0.3.0") < 0
			p := c.pair(harness.PhoneOptions{List: lacksCards})
			c.start("ask", "Still there?") // keeps the background process
			p.Request("Still there?")
			c.binary = now
			c.start("notify", "--queue", "--picture", door, "At the door").Ends(0, "the picture was left out", "older version")
			if got := p.NextNote().Body; got != "At the door\n\n(A picture was left out.)" {
				c.Errorf("the notification is %q, want its text and a remark that the picture was left out", got)
			}
			c.start("ask", "--picture", door, "Open?").Ends(4, "older version")
			if got := p.NextNote().Body; !strings.Contains(got, "could not be shown") {
				c.Errorf("the notice is %q, want it to say that the request could not be shown", got)
			}
		}))
	})
}

// Today's binary must take over the pictures, repeating alarms and phone removals that a release has stored.
func TestCompatStoredPicturesRepeatsAndRemovals(t *testing.T) {
	storesThem := func(r release) bool { return semver.Compare(r.version, "v0.6.0") >= 0 }
	eachUpgrade(t, storesThem, func(t *testing.T, r release, old, now string) {
		versions := harness.Versions{Command: old, Upgrade: now, Oldest: r.version}
		testscript.Run(t, scriptParams("testdata/scripts/stored-pictures-repeats-removals.txtar", versions, ""))
	})
}
