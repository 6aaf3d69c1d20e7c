//go:build others && linux

package deploytest

import (
	"net/http"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// These scenarios run the release binary against an AWS emulator. The first argument of run is the expected exit status.
// e.inject turns on a fault, and returns the function that turns it off.

// withSetup goes from the archive to an approval, and on to an update and the removal. Its user has only the published
// policy, its account is new, and its region has no budgets in CloudFormation.
func withSetup(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	c := newComputer(t, e)
	p := newPhone(t, e)
	run := c.aws(stack)
	c.signIn(e, e.newUser(t, "deployer", c.run(0, "aws", "policy").Output.String()))
	e.inject(t, e.config.Region, "new-account", "")

	setUp := func(p *phone, flags ...string) *harness.Process {
		setup := c.start(append([]string{"setup", "--on", "aws", "--yes", "--set", "web-push-hosts=" + p.pushes.Host}, flags...)...)
		p.Scan(setup)
		p.approve("", setup) // its test question
		return setup
	}
	setup := setUp(p, "--budget-email", "you@example.org", "--set", "access-log=true")
	setup.Shows("This creates the stack Blindpost", "The spending brake holds", "you@example.org gets an email", "as the region has none", "Creating the stack:", allIsWell)
	setup.Shows("has not accepted the access log yet")
	setup.Lacks("credentials lack")
	if got := e.budget(t, stack); got != "5 you@example.org" {
		t.Errorf("the budget is %q, want 5 you@example.org", got)
	}
	c.ask(p, "Before the update?")
	outputs := e.outputs(t, stack)
	webApp(t, e, outputs)

	c.run(1, "aws", "deploy", "--set", "admission=open", "--set", "brake=false").Shows("pass --yes")
	run(1, "deploy", "--set", "memory-sweeper=1024").Shows("less than or equal to 512", "The relay runs as it did before")
	run(0, "deploy", "--set", "budget=7", "--set", "mailbox-cap=150", "--budget-email", "me@example.org").Shows("mailbox-cap: 150", "Updating the stack:", allIsWell)
	if got := e.budget(t, stack); got != "7 me@example.org" {
		t.Errorf("after the update the budget is %q, want 7 me@example.org", got)
	}
	run(0, "status").Shows("UPDATE_COMPLETE", "version v", "admitted: skald/", "mailbox-cap: 150", "web-push-hosts: "+p.pushes.Host)
	c.ask(p, "After the update?")
	doctor := c.run(0, "doctor", "--aws", stack, "--quick", "--timeout", "60s")
	doctor.Shows("delivery is not verified", "blindpost aws verify")
	doctor.Lacks(allIsWell)
	e.wantOnlyKnown(t, outputs["TableName"], c.id())

	// The computer is connected when it is removed.
	run(0, "deploy", "--remove", c.id()).Shows("It removes these computers", "Removed: "+c.id(), "blindpost pair \\ --relay "+outputs["ApiUrl"])
	e.wantOnlyKnown(t, outputs["TableName"])
	c.run(0, "daemon", "stop")

	destroy := c.start("aws", "destroy")
	destroy.Enter("n")
	destroy.Ends(1)
	destroy.Shows("This stays: the table "+outputs["TableName"], "nothing was changed")
	destroy = c.start("aws", "destroy")
	destroy.Enter("y")
	destroy.Ends(0)
	run(1, "status").Shows("there is no stack Blindpost")
	if !e.hasTable(t, outputs["TableName"]) || e.budget(t, stack) != "" {
		t.Error("the table must outlive the stack, and the budget must not")
	}
	e.wantBucketGone(t, destroy)

	// The phone is still paired at the old address.
	c.run(1, "setup", "--on", "aws", "--yes").Shows("a computer has one relay")
	if e.outputs(t, stack) != nil {
		t.Error("setup has deployed before it refused")
	}
	setUp(newPhone(t, e), "--remove-phones", "--set", "access-log=true").Shows("It keeps the logging role", "table-name=NAME", outputs["TableName"], allIsWell)
	c.run(0, "daemon", "stop")
	run(0, "destroy", "--delete-table").Shows("the table " + outputs["TableName"] + " of an earlier stack")
	if !e.hasTable(t, outputs["TableName"]) {
		t.Error("the kept table has gone with another stack")
	}
	run(0, "destroy", "--delete-table").Shows("the table " + outputs["TableName"])
	if e.hasTable(t, outputs["TableName"]) {
		t.Error("the kept table is still there")
	}
	run(1, "destroy", "--delete-table").Shows("there is no stack Blindpost")
}

// stuckStack has CloudFormation fail in a creation, an update and a deletion, and then in their rollbacks.
func stuckStack(t *testing.T, e *emulator) {
	const stack = "Stuck"
	c := newComputer(t, e)
	run := c.aws(stack)
	run(1, "deploy", "--set", "table-name=Missing").Shows("failed to read the table Missing")

	repairCreate := e.failFunction(t, stack, "create-Sweeper", "")
	repairDelete := e.failFunction(t, stack, "delete-Connect", "")
	const cause = "Sweeper (AWS::Lambda::Function): injected failure"
	run(1, "deploy", "--set", "access-log=true").Shows("has ended in ROLLBACK_FAILED", cause, "--skip-stuck")
	run(1, "status").Shows("ROLLBACK_FAILED", cause, "replaces the stack")
	repairDelete()
	again := run(1, "deploy")
	again.Shows("first deletes what it has left", "has ended in ROLLBACK_COMPLETE", cause)
	again.Lacks("This updates")
	repairCreate()
	run(0, "deploy").Shows("This creates", "admitted: "+c.id(), allIsWell)
	if e.loggingRole(t) == "" {
		t.Error("the region's logging role is that of a stack which is gone")
	}

	repairUpdate := e.failFunction(t, stack, "update-Sweeper", "")
	run(1, "deploy", "--set", "log-level=debug").Shows("has ended in UPDATE_ROLLBACK_COMPLETE", cause)
	run(0, "verify").Shows("warning stack its last update has failed", allIsWell)
	run(1, "status").Shows("UPDATE_ROLLBACK_COMPLETE", cause)

	repairRollback := e.failFunction(t, stack, "update-Connect", "1")
	run(1, "deploy", "--set", "log-level=debug").Shows("has ended in UPDATE_ROLLBACK_FAILED", cause)
	repairUpdate()
	repairRollback()
	// Nothing differs from the template that it rolls back to.
	run(0, "deploy").Shows("first finishes its rollback", allIsWell)
	run(0, "status").Shows("UPDATE_COMPLETE")

	e.recordVersion(t, stack, "v99.0.0")
	run(1, "deploy").Shows("the stack runs v99.0.0", "--allow-downgrade")
	run(0, "deploy", "--allow-downgrade").Shows("from v99.0.0 to v", "of-the-future: the default (was true)", allIsWell)

	table := e.outputs(t, stack)["TableName"]
	e.failFunction(t, stack, "delete-Message", "")
	run(1, "destroy", "--delete-table").Shows("has ended in DELETE_FAILED", "Message (AWS::Lambda::Function)", "--skip-stuck")
	again = run(1, "deploy")
	again.Shows("finishes it first", "every phone has to pair again", "has ended in DELETE_FAILED")
	again.Lacks("This updates")
	destroy := run(0, "destroy", "--delete-table", "--skip-stuck")
	destroy.Shows("left as they are", "AWS::Lambda::Function Stuck-Message")
	e.wantBucketGone(t, destroy)
	if e.hasTable(t, table) {
		t.Error("the table is still there")
	}
}

// undelivered has stacks that CloudFormation calls complete, and that do not work.
func undelivered(t *testing.T, e *emulator) {
	const stack = "Faulty"
	c := newComputer(t, e)
	run := c.aws(stack)
	theirs := e.setLoggingRole(t)

	startPolling := e.inject(t, stack, "poller", "")
	late := c.start("aws", "deploy", "--stack", stack, "--yes", "--verify-timeout", waitTimeout.String())
	late.Line(`The check "challenge" has not passed yet`)
	startPolling()
	late.Ends(0)
	late.Shows("The spending brake holds", allIsWell).Lacks("logging role")
	wantNarrow(t, late)
	if got := e.loggingRole(t); got != theirs {
		t.Errorf("the region's logging role is %q, and was %q", got, theirs)
	}

	repair := e.inject(t, stack, "app", "")
	run(1, "deploy", "--verify-timeout", "1s").Shows("The stack is up to date", "FAILED web app", "500", "a check above has failed")
	repair()

	e.inject(t, stack, "route", "dropped")
	dropped := c.start("aws", "deploy", "--stack", stack, "--verify-timeout", "1s")
	dropped.Enter("y")
	dropped.Line("round trip")
	dropped.Line("Frames do not arrive")
	dropped.Lacks(allIsWell)
	dropped.Enter("y")
	dropped.Ends(0)
	dropped.Shows("USD a month", "frame-function: true", allIsWell)
	e.wantOnlyKnown(t, e.outputs(t, stack)["TableName"])
}

// brake has floods engage the spending brake, stops the sweeper, has its sweeps fail, and denies it the stages.
// Then a user who may not write to the table deploys.
func brake(t *testing.T, e *emulator) {
	const stack = "Flooded"
	c := newComputer(t, e)
	run := c.aws(stack)
	run(0, "deploy", "--budget-email", "you@example.org", "--set", "brake=false").Shows("could cost 1590 USD", allIsWell)
	outputs := e.outputs(t, stack)
	wantApp := func(status int) {
		t.Helper()
		res, err := e.http.Get(outputs["AppUrl"])
		must(t, err)
		res.Body.Close()
		if res.StatusCode != status {
			t.Errorf("the app answers %d, want %d", res.StatusCode, status)
		}
	}

	e.countFlood(t, outputs["AppUrl"], "Count", 33_000)
	run(0, "deploy", "--set", "brake=true").Shows("no hard stop", "follow the link")
	e.sweep(t, stack)
	wantApp(http.StatusTooManyRequests)
	run(0, "status").Shows("brake engaged for the web app", "blindpost aws release")
	run(3, "verify").Shows("sweeper,", "stored, live, revocation", "it delivers messages, but")

	e.countFlood(t, outputs["ApiUrl"], "MessageCount", 1e7)
	e.makeCountDue(t, outputs["TableName"])
	e.sweep(t, stack)
	e.listOffender(t, outputs["TableName"], "skald/3fa9c2d1")
	run(0, "status").Shows("brake engaged until", "blindpost aws release", "offender skald/3fa9c2d1 was shut out")
	c.run(1, "doctor", "--aws", stack, "--quick", "--timeout", "60s").Shows("FAILED brake engaged until")
	update := run(0, "deploy", "--set", "mailbox-cap=150")
	update.Shows("is engaged, and stays engaged", "not verified: the spending brake is engaged")
	update.Lacks(allIsWell)
	wantApp(http.StatusTooManyRequests)
	run(0, "release").Shows("The brake is released")
	e.sweep(t, stack)
	wantApp(http.StatusOK)

	restart := e.stopSchedule(t, stack)
	run(1, "verify").Shows("FAILED sweeper its schedule is disabled", "aws events enable-rule")
	c.run(1, "doctor", "--aws", stack, "--quick", "--timeout", "60s").Shows("FAILED sweeper", "cannot engage without the sweeper")
	run(0, "status").Shows("sweeper dead: its schedule is disabled", "no alarm fires")
	restart()

	allow := e.deny(t, stack, "SweeperRole", "dynamodb:Query", "*")
	for range 3 {
		if e.trySweep(t, stack) == "" {
			t.Fatal("the sweep has not failed")
		}
	}
	const cause = "its role is denied dynamodb:Query"
	run(1, "verify", "--verify-timeout", "1s").Shows("FAILED sweeper its last", cause, `"requestId":`)
	c.run(1, "doctor", "--aws", stack, "--quick", "--timeout", "60s").Shows("FAILED sweeper its last", cause)
	run(0, "status").Shows("sweeper failing: its last", cause)
	allow()
	e.sweep(t, stack)
	run(0, "verify").Shows("sweeper, brake", allIsWell)

	allow = e.deny(t, stack, "SweeperRole", "apigateway:*", "*")
	e.removeBrakeTime(t, outputs["TableName"], "stages_read")
	for range 3 {
		e.sweep(t, stack)
	}
	const cannotClose = "It cannot close the relay"
	run(0, "status").Shows(cannotClose, "Warning: the brake cannot")
	run(0, "verify").Shows("warning brake", cannotClose, allIsWell)
	allow()
	e.sweep(t, stack)
	run(0, "status").Lacks(cannotClose)

	policy := c.run(0, "aws", "policy", "--stack", stack).Output.String()
	c.signIn(e, e.newUser(t, "limited", strings.Replace(policy, `"dynamodb:UpdateItem"`, `"dynamodb:Query"`, 1)))
	update = run(0, "deploy")
	update.Shows("simulator says that the credentials lack dynamodb:UpdateItem.", "not verified", "The credentials lack dynamodb:UpdateItem")
	update.Lacks(allIsWell)
	run(3, "verify").Shows("not verified")
}
