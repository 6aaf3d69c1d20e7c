//go:build judges

package upgrade

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/mod/semver"

	"blindpost/internal/test/harness"
)

const storedIntroductions = "testdata/scripts/introductions-stored.txtar"

// Today's binary uses what a release has stored about introductions, and works with a release at the other
// end. An introduction passes this computer's paired phones on to another host over SSH.
func TestCompatIntroductions(t *testing.T) {
	introduces := func(r release) bool { return semver.Compare(r.version, "v0.5.0") >= 0 }
	eachUpgrade(t, introduces, func(t *testing.T, r release, old, now string) {
		run := func(name, script string, v harness.Versions, hosts string) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				p := scriptParams(script, v, "")
				setUp := p.Setup
				p.Setup = func(env *testscript.Env) error {
					env.Setenv("HOSTS", hosts)
					return setUp(env)
				}
				testscript.Run(t, p)
			})
		}
		const mixed = "testdata/scripts/introductions-mixed.txtar"
		run("stored", storedIntroductions, harness.Versions{Command: old, Upgrade: now, Oldest: r.version}, "")
		run("old introducer", mixed, harness.Versions{Command: old}, now)
		run("old hosts", mixed, harness.Versions{Command: now}, old)
	})
}

// The script must fail at the expected command if the upgraded binary deliberately loses what was stored.
func TestCompatIntroductionsPlanted(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{
		`rm -f "$HOME/.config/blindpost/ask.json.hosts"`:                       "phones remove bob",
		`sed -i 's/"as":/"renamed":/' "$HOME/.config/blindpost/ask.json.conf"`: "--ssh prod",
	} {
		v := harness.Versions{Command: current.binary(t), Upgrade: planted(t, fault)}
		wantBreaks(t, scriptBreaks(t, storedIntroductions, v, false), want)
	}
}
