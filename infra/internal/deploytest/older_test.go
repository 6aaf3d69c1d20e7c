//go:build others && judges && linux

package deploytest

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/harness"
)

var older = flag.String("older", "", "the binaries of earlier releases, separated as in PATH")

// options are those that give the functions further variables or resources. Alarms, the edge and binary fronts are
// missing, because the emulator cannot run them.
var options = []string{
	"personal=true", "brake=true", "brake-allowance=80", "budget-email=you@example.org", "admitted=" + otherComputers(64),
	"dashboard=true", "jobs-queue=true", "frame-function=true", "quota=members=5",
	"sns-android-arn=arn:aws:sns:us-east-1:" + account + ":app/GCM/blindpost",
}

// TestOlderCommands has earlier releases manage this tree's stack, and this tree manage a later one. It is part of
// `make test-compat`, which builds the releases.
func TestOlderCommands(t *testing.T) {
	if *python == "" || *cdk == "" || *blindpost == "" || *older == "" {
		t.Fatal("-python, -cdk, -blindpost and -older are required: run make test-compat COMPAT=Operator")
	}
	const stack = "Newer"
	e := startEmulator(t).in("us-east-1")
	c := newComputer(t, e)
	e.bootstrap(t, c)
	c.tools(e, owner, newClone(t))(0, *cdk, append([]string{"deploy"}, deployArgs(stack, t.TempDir(), options...)...)...)
	e.countFlood(t, e.outputs(t, stack)["ApiUrl"], "MessageCount", 1e7)
	for _, binary := range filepath.SplitList(*older) {
		manage(t, e, c, stack, binary)
	}

	e.inject(t, stack, "newer", "BLINDPOST_OF_THE_FUTURE")
	manage(t, e, c, stack, *blindpost)
	c.run(1, "admin", "--aws", stack, "list").Shows("BLINDPOST_OF_THE_FUTURE")
}

// manage engages the brake, and has a binary report it, release it and verify the relay.
func manage(t *testing.T, e *emulator, c *computer, stack, binary string) {
	run := func(operation string) *harness.Process {
		t.Helper()
		p := start(t, c.env, binary, "aws", operation, "--stack", stack, "--yes")
		p.CloseInput()
		p.Ends(0)
		return p
	}
	e.resetBrake(t, e.outputs(t, stack)["TableName"])
	e.sweep(t, stack)
	run("status").Shows("brake engaged until")
	run("release").Shows("The brake is released")
	run("verify").Shows(allIsWell)
}

// resetBrake makes the brake forget its release, so that the same flood engages it again.
func (e *emulator) resetBrake(t *testing.T, table string) {
	t.Helper()
	_, err := dynamodb.NewFromConfig(e.config).DeleteItem(t.Context(), &dynamodb.DeleteItemInput{TableName: &table, Key: brakeKey})
	must(t, err)
}
