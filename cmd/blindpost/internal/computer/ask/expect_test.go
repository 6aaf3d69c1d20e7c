//go:build unix

package ask

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/harness"

	"blindpost/shared/proof/rig"
	"blindpost/shared/standalone"
)

func (c *computer) alarms() []listedAlarm {
	c.t.Helper()
	p := c.start("expect", "--list", "--json").Ends(0)
	var list struct{ Alarms []listedAlarm }
	if err := json.Unmarshal([]byte(p.Stdout.String()), &list); err != nil || list.Alarms == nil {
		c.t.Fatalf("%v: %v", err, p)
	}
	return list.Alarms
}

func TestExpectSetsListsAndCancels(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.pair("pocket")
	var five []*harness.Process
	for range 5 {
		five = append(five, c.start("expect", "the-nas", "--within", "15m", "The NAS is silent"))
	}
	for _, p := range five {
		p.Ends(0, "pocket cannot ring").WantStdout("")
	}
	c.start("run", "--expect", "8d", "--title", "Weekly scrub", "--on", "failure", "--", "true").Ends(0)

	// The relay alone keeps them.
	c.stopDaemon()
	c.relay.Stop(t)
	c.relay.Restart(t)
	all := c.alarms()
	if len(all) != 2 || all[0].Name != "Weekly scrub" || all[0].Within != 8*24*3600 || all[1].Rung || time.Since(all[1].LastHeard) > time.Hour {
		t.Errorf("the list is %+v", all)
	}
	c.start("expect", "--list").Ends(0, "the-nas: last heard ", "rings pocket after 15m of silence")
	c.start("status").Prints(`Alarm +Weekly scrub: last heard`)
	c.start("expect", "--cancel", "the-nas", "--json").Ends(0).WantStdout(`{"status":"cancelled"}` + "\n")
	c.start("expect", "--cancel", "the-nas").Ends(statusFailed, `no alarm is called "the-nas"`)
	if all := c.alarms(); len(all) != 1 {
		t.Errorf("the list is %+v", all)
	}
	known := string(must(os.ReadFile(filepath.Join(c.relay.Dir, standalone.DatabaseFile)))) + c.relay.Log.String()
	for _, text := range []string{"the-nas", "NAS is silent", "Weekly scrub"} {
		if strings.Contains(known, text) {
			t.Errorf("the relay knows %q", text)
		}
	}
}

// The background process connects again for a caller with other network settings, as between cron and a shell.
func TestExpectWaitsForAConnectionWithItsOwnSettings(t *testing.T) {
	t.Parallel()
	limits := standalone.DefaultLimits()
	limits.Relay.ConnectionsPerIP = 0
	c := computerAt(t, rig.InProcess(t, standalone.Config{Limits: limits}))
	c.pair("pocket")
	for i := range 10 {
		c.with(fmt.Sprintf("NO_PROXY=%d.example", i)).start("expect", "nas", "--within", "1h").Ends(0)
	}
}

func TestExpectNamesTheLimitOfAlarms(t *testing.T) {
	t.Parallel()
	limits := standalone.DefaultLimits()
	limits.Relay.ControlPerMinute = 0
	c := computerAt(t, rig.InProcess(t, standalone.Config{Limits: limits}))
	c.pair("pocket")
	for i := range 50 {
		c.start("expect", fmt.Sprint("job ", i), "--within", "1h").Ends(0)
	}
	p := c.start("expect", "one more", "--within", "1h").Ends(statusFailed, "at most 50 alarms", "--cancel")
	if strings.Contains(p.Stderr.String(), "mailbox") {
		t.Errorf("it blames a mailbox: %v", p)
	}
}

func TestAJobThatIsNotApprovedDoesNotCheckIn(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("pocket")
	run := c.start("run", "--ask", "--expect", "1h", "--title", "gate", "--", "true")
	app.Respond(app.Request("Run gate"), harness.No)
	run.Ends(125)
	if all := c.alarms(); len(all) != 0 {
		t.Errorf("the list is %+v", all)
	}
}

func TestExpectNamesAPhoneThatCannotShowAlarms(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.pair("new")
	c.pairWith("old", harness.PhoneOptions{Without: []string{"alarms", "approvals", "verify", "card.passkey"}})
	c.start("expect", "nas", "--within", "1h").Ends(statusFailed, "the app on old cannot show alarms", "--phone")
	if all := c.alarms(); len(all) != 0 {
		t.Errorf("the list is %+v", all)
	}
	c.start("expect", "nas", "--within", "1h", "--phone", "new").Ends(0)
	c.start("phones", "remove", "new").Ends(0)
	c.start("status").Prints(`the phones of the alarm "nas" were removed`)
}

func TestACheckInOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.pair("pocket")
	c.relay.Stop(t)
	c.start("run", "--expect", "25h", "--title", "backup", "--on", "failure", "--", "sh", "-c", "echo ran; exit 3").Ends(3, "ran", "failed to check in")
	for _, name := range []string{"kept", "dropped"} {
		c.start("expect", name, "--within", "1h", "--connect-timeout", "100ms").Ends(statusFailed, "as soon as it can")
	}
	c.start("status", "--timeout", "200ms").Prints(`the check-in of "kept" has not reached the relay yet`)
	c.relay.Restart(t)
	c.start("expect", "--cancel", "dropped", "--timeout", "1m").Ends(0)
	harness.Eventually(t, "the check-ins", func() bool {
		time.Sleep(time.Second) // the relay limits the rate of lists
		return len(c.alarms()) >= 2
	})
	if all := c.alarms(); len(all) != 2 || all[0].Name != "backup" || all[1].Name != "kept" {
		t.Errorf("the list is %+v", all)
	}
}

func TestExpectRefusesMisuse(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	for want, args := range map[string][]string{
		"name of the alarm is missing": {"--within", "1h"},
		"--within must say":            {"nas"},
		"from 1m to 35d":               {"nas", "--within", "36d"},
		"put the text in quotes":       {"nas", "--within", "1h", "is", "silent"},
		"one line of 1 to 200 bytes":   {"", "--within", "1h"},
		"at most 800 bytes":            {"nas", "--within", "1h", strings.Repeat("x", 801)},
		"does not read standard input": {"nas", "--within", "1h", "-"},
		"neither a name nor --cancel":  {"--list", "nas"},
		"are for a check-in":           {"--cancel", "nas", "--within", "1h"},
	} {
		c.start(append([]string{"expect"}, args...)...).Ends(statusMisuse, want)
	}
	c.start("run", "--expect", "1h", "--", "true").Ends(125, "--expect must have a --title")
}
