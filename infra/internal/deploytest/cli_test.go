//go:build others && linux

package deploytest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	tabletypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"

	"blindpost/internal/aws/awsstack"
)

// withAWSCLI runs the manual's commands of the AWS CLI as they are printed. Its operator has only the published policy,
// so the account's owner restores the table.
func withAWSCLI(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	c := newComputer(t, e)
	p := newPhone(t, e)
	run := c.aws(stack)
	credentials := e.newUser(t, "cli", c.run(0, "aws", "policy").Output.String())
	c.signIn(e, credentials)
	operator := newShell(t, e, credentials)
	administrator := newShell(t, e, owner)

	checks := readSection(t, awsPage, "Check a new account")
	operator.paste(checks.block("get-account-settings")).Ends(0).Prints(`^\d+\n$`)
	run(0, "deploy", "--set", "web-push-hosts="+p.pushes.Host, "--set", "control=true").Shows(allIsWell)
	if role := e.loggingRole(t); role != "" {
		t.Errorf("a default stack has set the region's logging role to %s", role)
	}

	outputs := e.outputs(t, stack)
	address := readSection(t, clientsPage, "A backend in Python or Node").block("describe-stacks")
	relay := operator.paste(address + `printf %s "$relay"`).Ends(0).Output.String()
	pair := c.start("pair", "--yes", "--relay", relay, "--app-url", outputs["AppUrl"])
	p.Scan(pair)
	pair.Ends(0)
	c.ask(p, "At the address that the CLI has found?")
	c.run(0, "daemon", "stop")

	readLogs(t, operator)
	clearDeadLetter(t, e, c, operator)

	e.stopSchedule(t, stack)
	enable := run(0, "status").Prints(`(aws events enable-rule (?:.*\\\n)*.*)\n`)
	wantSilent(t, operator.paste(enable))
	run(0, "status").Lacks("its schedule is disabled")

	restart := operator.stopFunctions(5)
	e.wantStopped(t, outputs)
	restart()
	service := admitThroughControl(t, e, outputs["ControlFunction"])
	e.wantControlRolesConfined(t, outputs)
	run(0, "verify").Shows("dead letters, quota", allIsWell).Lacks("warning")

	restoreTable(t, e, operator, administrator, outputs["TableName"])
	useRestored := readSection(t, changesPage, "Restore the table").find("`blindpost aws (deploy .+?)`")
	run(0, strings.Fields(useRestored)...).Shows("table-name: Blindpost-Restored", allIsWell)
	c.ask(p, "After the restore?")
	c.run(0, "daemon", "stop")

	run(0, "destroy")
	// Only the CDK's stack leaves its table unprotected.
	_, err := dynamodb.NewFromConfig(e.config).UpdateTable(t.Context(), &dynamodb.UpdateTableInput{
		TableName: aws.String(outputs["TableName"]), DeletionProtectionEnabled: aws.Bool(false),
	})
	must(t, err)
	operator.protectKeptTable(e, outputs["TableName"])

	wantAllBlocksRun(t, operatorPages(t), operator, administrator, service)
}

// readLogs reads the log of each function that the section names.
func readLogs(t *testing.T, operator *shell) {
	steps := readSection(t, troubleshootingPage, "Read a function's log")
	tail := steps.block("logs tail")
	operator.paste(tail).Ends(0, `"level":`, `"msg":`, `"requestId":`)
	// The other functions may have had nothing to log, but the command fails if their log group does not exist.
	others := steps.find("For another one, write (`\\w+Function`.*)")
	for _, output := range regexp.MustCompile(`\w+Function`).FindAllString(others, -1) {
		operator.paste(tail, "MessageFunction", output).Ends(0)
	}
}

// clearDeadLetter looks at a dead letter, tries to redrive it, and purges it.
func clearDeadLetter(t *testing.T, e *emulator, c *computer, operator *shell) {
	steps := readSection(t, troubleshootingPage, `"dead letters", IngressDead or JobsDead`)
	queue := e.outputs(t, "Blindpost")["IngressDeadLettersUrl"]
	body := e.addDeadLetter(t, queue)
	c.run(1, "doctor", "--aws", "Blindpost", "--quick", "--timeout", "60s").Shows("FAILED dead letters")

	// The later blocks need the first one's shell, so it runs each time. That also shows that looking removes nothing.
	look := steps.block("receive-message")
	// The redrive starts, but moves nothing, because this letter has come from no queue.
	operator.paste(look+steps.block("start-message-move-task")).Ends(0, body, "TaskHandle")
	operator.paste(look+steps.block("purge-queue")).Ends(0, body)
	if n := e.queueLength(t, queue); n != "0" {
		t.Errorf("after the purge the dead-letter queue has %s messages, want 0", n)
	}

	definition := steps.find(`(output\(\) .+\n)`)
	wantSilent(t, operator.paste(definition+steps.find("where `(output .+?)` prints nothing")))
}

// restoreTable copies a table to the table Blindpost-Restored.
func restoreTable(t *testing.T, e *emulator, operator, administrator *shell, table string) {
	steps := readSection(t, changesPage, "Restore the table")
	restore := steps.block("restore-table-to-point-in-time")
	values := []string{"TABLE", table, steps.find(`--restore-date-time (\S+)`), time.Now().UTC().Format(time.RFC3339)}
	operator.paste(restore, values...).Ends(254, "AccessDenied")
	administrator.paste(restore, values...).Ends(0)
	operator.paste(steps.block("update-time-to-live")).Ends(0)

	restored := aws.String("Blindpost-Restored")
	e.wantProtected(t, *restored)
	client := dynamodb.NewFromConfig(e.config)
	original, err := client.DescribeTimeToLive(t.Context(), &dynamodb.DescribeTimeToLiveInput{TableName: &table})
	must(t, err)
	copied, err := client.DescribeTimeToLive(t.Context(), &dynamodb.DescribeTimeToLiveInput{TableName: restored})
	must(t, err)
	if got, want := encode(t, copied.TimeToLiveDescription), encode(t, original.TimeToLiveDescription); got != want {
		t.Errorf("the restored table's time to live is %s, want %s", got, want)
	}
	backups, err := client.DescribeContinuousBackups(t.Context(), &dynamodb.DescribeContinuousBackupsInput{TableName: restored})
	must(t, err)
	if got := backups.ContinuousBackupsDescription.PointInTimeRecoveryDescription.PointInTimeRecoveryStatus; got != tabletypes.PointInTimeRecoveryStatusEnabled {
		t.Errorf("the restored table's point-in-time recovery is %s, want ENABLED", got)
	}
}

// wantStopped checks that Lambda refuses to run each of a stack's functions that can write.
func (e *emulator) wantStopped(t *testing.T, outputs map[string]string) {
	t.Helper()
	client := lambda.NewFromConfig(e.config, func(o *lambda.Options) { o.Retryer = aws.NopRetryer{} })
	for _, output := range []string{"ConnectFunction", "MessageFunction", "DisconnectFunction", "SweeperFunction", "ControlFunction"} {
		_, err := client.Invoke(t.Context(), &lambda.InvokeInput{FunctionName: aws.String(outputs[output])})
		if !awsstack.HasCode(err, "TooManyRequestsException") {
			t.Errorf("Invoke of the stopped %s = %v, want TooManyRequestsException", output, err)
		}
	}
}
