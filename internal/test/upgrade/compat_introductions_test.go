//go:build long

package upgrade

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

const storedIntroductions = "testdata/scripts/introductions-stored.txtar"

// Today's binary uses what a release has stored about introductions. An introduction passes this computer's paired
// phones on to another host over SSH.
func TestCompatIntroductions(t *testing.T) {
	eachUpgrade(t, sinceHosts, func(t *testing.T, r release, old, now string) {
		testscript.Run(t, scriptParams(storedIntroductions, harness.Versions{Command: old, Upgrade: now, Oldest: r.version}))
	})
}

// An introduction works with the newest release at either end.
func TestCompatIntroductionsMixed(t *testing.T) {
	old, now := binaries(t, newest)
	for name, ends := range map[string]struct{ introducer, hosts string }{"old introducer": {old, now}, "old hosts": {now, old}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := scriptParams("testdata/scripts/introductions-mixed.txtar", harness.Versions{Command: ends.introducer})
			testscript.Run(t, withVariable(p, "HOSTS", ends.hosts))
		})
	}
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
