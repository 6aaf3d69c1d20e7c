//go:build others && linux

package deploytest

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// withSetup goes from the archive to an approval, and on to an update and the removal.
func withSetup(t *testing.T, e *emulator) {
	c, p := newComputer(t, e), newPhone(t, e)
	setup := c.start("setup", "--on", "aws", "--yes", "--budget-email", "you@example.org", "--set", "web-push-hosts="+p.pushHost())
	p.scan(setup)
	p.awaitPush()
	p.approve("") // its test question
	setup.expectExit(0)
	setup.printedAll("This creates the stack Blindpost", "throttle of 20 frames a second", "you@example.org gets a mail", "CREATE_COMPLETE Message",
		"admission control is on", "cannot be deleted")
	c.ask(p, "Before the update?")
	outputs := e.outputs(t, "Blindpost")
	webApp(t, e, outputs)

	c.run(1, "aws", "deploy", "--set", "admission=open").printedAll("pass --yes")
	c.run(0, "aws", "deploy", "--yes", "--set", "mailbox-cap=150").printedAll("mailbox-cap: 150", "UPDATE_COMPLETE Message", "admission control is on")
	c.run(0, "aws", "deploy", "--yes").printedAll("The stack is up to date", "blindpost pair --relay "+outputs["ApiUrl"])
	c.run(0, "aws", "status").printedAll("UPDATE_COMPLETE", "admitted: skald/", "mailbox-cap: 150", "web-push-hosts: "+p.pushHost())
	c.ask(p, "After the update?")
	c.run(0, "daemon", "stop")

	destroy := c.start("aws", "destroy")
	destroy.enter("n")
	destroy.expectExit(1)
	destroy.printedAll("This stays: the table "+outputs["TableName"], "nothing was changed")
	destroy = c.start("aws", "destroy")
	destroy.enter("y")
	destroy.expectExit(0)
	c.run(1, "aws", "status").printedAll("there is no stack Blindpost")
	if !e.hasTable(t, outputs["TableName"]) {
		t.Error("the table has gone with the stack")
	}
	e.wantBucketGone(t, destroy)
}

// failures has a first deployment fail, and then an update.
func failures(t *testing.T, e *emulator) {
	c := newComputer(t, e)
	run := func(status int, args ...string) *process {
		t.Helper()
		return c.run(status, append([]string{"aws", "--stack", "Failing", "--yes"}, args...)...)
	}
	const cause = "Sweeper (AWS::Lambda::Function):"
	run(1, "deploy", "--set", "table-name=Missing").printedAll("failed to read the table Missing")
	run(1, "deploy", "--set", "web-push-subject="+breaksStack).printedAll("has ended in ROLLBACK_COMPLETE", cause)
	run(1, "status").printedAll("ROLLBACK_COMPLETE", cause)
	run(0, "deploy", "--set", "web-push-subject=").printedAll("Deleting the empty stack", "admitted: "+strings.TrimSpace(c.run(0, "pair", "--print-id").output()))
	run(1, "deploy", "--set", "web-push-subject="+breaksStack).printedAll("has ended in UPDATE_ROLLBACK_COMPLETE", cause)

	table := e.outputs(t, "Failing")["TableName"]
	e.wantBucketGone(t, run(0, "destroy", "--delete-table"))
	if e.hasTable(t, table) {
		t.Error("the table is still there")
	}
	run(1, "destroy").printedAll("there is no stack Failing")
}

func (e *emulator) hasTable(t *testing.T, name string) bool {
	t.Helper()
	_, err := dynamodb.NewFromConfig(e.config).DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: &name})
	if err != nil && !strings.Contains(err.Error(), "ResourceNotFoundException") {
		t.Fatal(err)
	}
	return err == nil
}

// wantBucketGone checks that no bucket is left which destroy has named.
func (e *emulator) wantBucketGone(t *testing.T, destroy *process) {
	t.Helper()
	destroy.printedAll("the bucket blindpost-")
	out, err := s3.NewFromConfig(e.config).ListBuckets(t.Context(), &s3.ListBucketsInput{})
	must(t, err)
	for _, b := range out.Buckets {
		if strings.Contains(destroy.output(), aws.ToString(b.Name)) {
			t.Errorf("the bucket %s is still there", aws.ToString(b.Name))
		}
	}
}
