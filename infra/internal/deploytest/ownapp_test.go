//go:build others && linux

package deploytest

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/control"
)

// inOwnApp follows the guide for one's own CDK app, in an account that reports a quota of 5 functions at a time. It deploys
// the example from another module. The example's functions then sign a device up, follow it, bill it, and both suspend
// and erase it twice.
func inOwnApp(t *testing.T, e *emulator) {
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
	e.inject(t, e.config.Region, "new-account", "")
	e.inject(t, e.config.Region, "concurrency", "5")
	deployExample(t, e, u)
	relay, backend := e.outputs(t, "Relay"), e.outputs(t, "Backend")

	alarms, err := cloudwatch.NewFromConfig(e.config).DescribeAlarms(t.Context(), &cloudwatch.DescribeAlarmsInput{})
	must(t, err)
	if len(alarms.MetricAlarms) != 1 || encode(t, alarms.MetricAlarms[0].AlarmActions) != encode(t, []string{relay["OnCallTopicArn"]}) {
		t.Errorf("the alarms are %s, want one that tells %s", encode(t, alarms.MetricAlarms), relay["OnCallTopicArn"])
	}
	u.aws("Relay")(0, "verify").Shows(allIsWell)
	e.wantControlRolesConfined(t, relay)

	id := u.id()
	pairing := []string{"pair", "--yes", "--relay", relay["Url"], "--app-url", relay["AppUrl"]}
	u.run(1, pairing...).Shows("admit")
	shop := newShell(t, e, owner)
	shop.env = append(shop.env, "PATH="+filepath.Dir(*awsCLI)+":/bin") // with cat
	shop.folder = t.TempDir()
	steps := readSection(t, ownAppPage, "Run a customer through it")
	run := func(function, want string) {
		t.Helper()
		if got := shop.paste(steps.block("backend()")+steps.block(function), "ID", id).Ends(0).Output.String(); got != want {
			t.Errorf("the block with %s prints %q, want %q", function, got, want)
		}
	}
	run("SignUp", `{"relay": "`+relay["Url"]+"\"}\n")
	pair := u.start(pairing...)
	p.Scan(pair)
	pair.Ends(0)
	u.ask(p, "From another module?")
	row := func() map[string]types.AttributeValue { return e.onlyRow(t, backend["DevicesTable"], id) }
	awaitOnline(t, row, true)

	// These ids come before the device's, which is then on the second page.
	var others []string
	for i := range control.MaxIDs {
		others = append(others, fmt.Sprintf("skald/%064x", i))
	}
	e.callControl(t, relay["ControlFunction"], control.Request{Do: "admit", IDs: others})
	u.run(0, "daemon", "stop")
	awaitOnline(t, row, false)
	show := func() admin.Group {
		return e.callControl(t, relay["ReaderFunction"], control.Request{Do: "show", IDs: []string{id}})[0]
	}
	billed := *show().MessagesTotal
	run("Bill", fmt.Sprintf("null\npro\t%d\tFalse\n", billed))

	u.ask(p, "After the bill?")
	u.run(0, "daemon", "stop")
	last := *show().MessagesTotal
	if last <= billed {
		t.Errorf("the total has gone from %d to %d, want it to grow", billed, last)
	}

	p.AskForNotices()
	shop.paste(steps.block("backend()")+steps.block("Suspend"), "ID", id, "payment", "whim").Ends(0, "the reason must be one of")
	if show().Suspended {
		t.Error("Suspend with an unknown reason has suspended the device")
	}
	p.pushes.Take(phoneName)
	for range 2 {
		run("Suspend", steps.find("(?s)backend Suspend.*?```text\n(.*?)```"))
	}
	wantOneNotice(t, p, "invoice-17", "Your payment has failed.", id)
	if !show().Suspended {
		t.Error("Suspend has not suspended the device")
	}

	run("Erase", steps.find("(?s)backend Erase.*?```text\n(.*?)```"))
	if got, _ := row()["messages_total"].(*types.AttributeValueMemberN); got == nil || got.Value != fmt.Sprint(last) {
		t.Errorf("after the erasure the device's row is %s, want the total %d", encode(t, row()), last)
	}
	e.wantOnlyKnown(t, relay["TableName"], others...)
	wantAllBlocksRun(t, []string{ownAppPage}, shop)
}

// wantOneNotice checks that the phone has had one more push, and that this is a notice with all the texts.
func wantOneNotice(t *testing.T, p *phone, texts ...string) {
	t.Helper()
	if n := p.pushes.Take(phoneName); n != 1 {
		t.Errorf("the phone has had %d pushes, want 1", n)
	}
	push := p.pushes.Last(phoneName)
	for _, text := range append(texts, `"operator_notice"`) {
		if !strings.Contains(push, text) {
			t.Errorf("the phone's last push is %s, want it to contain %s", push, text)
		}
	}
}

// deployExample runs the guide's commands up to the deployment.
func deployExample(t *testing.T, e *emulator, u *deployer) {
	e.bootstrap(t, u.computer)
	repository := t.TempDir()
	must(t, os.Symlink(u.clone, filepath.Join(repository, "blindpost")))

	// `go mod tidy` needs a network for the tests of our dependencies, so `make test-module` runs that step.
	const tidyOffline = "cp ../blindpost/go.sum . && go list -mod=mod -deps -tags cdk . >/dev/null"
	developer := &shell{t: t, env: u.environment(e, owner), folder: repository}
	developer.paste(readSection(t, ownAppPage, "Copy the example").block("go mod init"), "go mod tidy", tidyOffline).Ends(0)
	developer.folder = filepath.Join(repository, "relay")
	steps := readSection(t, ownAppPage, "Deploy")
	const settings = "map[string]any{"
	replaceIn(t, filepath.Join(developer.folder, "main.go"), settings, settings+strconv.Quote(steps.find("Add `(.+?)`"))+`: "you@example.org",`)

	// What `cdk list` leaves behind has no programs, and must not reach the account.
	deploy := steps.block(" deploy")
	developer.paste(deploy, " deploy --all", " list").Ends(0, "Relay", "Backend")
	wantSilent(t, developer.paste("find cdk.out -name bootstrap"))
	developer.paste(deploy, " deploy --all", " deploy --app cdk.out --require-approval never Relay").Ends(1, "without compiling the functions")

	developer.paste(deploy, " deploy", " deploy --require-approval never").Ends(0, "UsageSetup = blindpost setup").
		Lacks("without telling anybody", "cannot be read", "make install")
	wantSilent(t, u.script(e, owner, u.clone, "test ! -e bin")) // the source is only read
}

// onlyRow returns the item of a device in the example's table, or nil.
func (e *emulator) onlyRow(t *testing.T, table, id string) map[string]types.AttributeValue {
	t.Helper()
	out, err := dynamodb.NewFromConfig(e.config).Query(t.Context(), &dynamodb.QueryInput{
		TableName: &table, KeyConditionExpression: aws.String("id = :id"),
		ExpressionAttributeValues: map[string]types.AttributeValue{":id": &types.AttributeValueMemberS{Value: id}},
	})
	must(t, err)
	if len(out.Items) > 1 {
		t.Fatalf("the device has the rows %s, want one", encode(t, out.Items))
	}
	if len(out.Items) == 0 {
		return nil
	}
	return out.Items[0]
}

// awaitOnline waits until the example's function Follow has stored whether the device is online.
func awaitOnline(t *testing.T, row func() map[string]types.AttributeValue, want bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(200 * time.Millisecond) {
		if stored, ok := row()["is_online"].(*types.AttributeValueMemberBOOL); ok && stored.Value == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the device's row is %s, want is_online %v", encode(t, row()), want)
		}
	}
}
