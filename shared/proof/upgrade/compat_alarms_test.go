//go:build judges

package upgrade

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/harness"
)

// Alarms (`blindpost expect`) must keep working when the relay, the background process or the commands are
// still those of an earlier release. release.guards selects the releases that have alarms. `run --expect-end`
// needs only the computer to be upgraded.
func TestCompatAskAlarms(t *testing.T) {
	eachUpgrade(t, mixed(func(r release) bool { return r.guards }), func(t *testing.T, r release, old, now string) {
		run := func(name, script string, v harness.Versions) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				testscript.Run(t, scriptParams(script, v, ""))
			})
		}
		run("relay", current.promise("alarms"), harness.Versions{Relay: old, Command: now})
		run("daemon", current.promise("alarms"), harness.Versions{Daemon: old, Command: now, Oldest: r.version})
		run("commands", current.promise("alarms"), harness.Versions{Relay: now, Daemon: now, Command: old, Oldest: r.version})
		if r.version == "v0.4.0" || r.version == "v0.5.0" {
			run("relay rings once", "testdata/scripts/old-relay-rings-once.txtar", harness.Versions{Relay: old, Command: now})
			run("daemon rings once", "testdata/scripts/old-daemon-rings-once.txtar", harness.Versions{Daemon: old, Command: now})
		}
		if r.version == "v0.4.0" {
			run("job ends", "testdata/scripts/old-part-job-ends.txtar", harness.Versions{Daemon: old, Command: now})
		}
	})
}
