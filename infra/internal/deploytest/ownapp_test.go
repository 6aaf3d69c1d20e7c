//go:build others && linux

package deploytest

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// inOwnApp follows the guide for one's own CDK app: it deploys the example from another module, admits a computer with
// the example's role, and rings a phone.
func inOwnApp(t *testing.T, e *emulator) {
	const stack = "Relay"
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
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
	developer.paste(steps.block(" deploy"), " deploy", " deploy --require-approval never").Ends(0).Lacks("without telling anybody", "cannot be read")
	wantSilent(t, u.script(e, owner, u.clone, "test ! -e bin")) // the source is only read

	outputs := e.outputs(t, stack)
	alarms, err := cloudwatch.NewFromConfig(e.config).DescribeAlarms(t.Context(), &cloudwatch.DescribeAlarmsInput{})
	must(t, err)
	if len(alarms.MetricAlarms) != 1 || encode(t, alarms.MetricAlarms[0].AlarmActions) != encode(t, []string{outputs["OnCallTopicArn"]}) {
		t.Errorf("the alarms are %s, want one that tells %s", encode(t, alarms.MetricAlarms), outputs["OnCallTopicArn"])
	}

	role := e.assume(t, outputs["EnrolmentRoleArn"])
	e.wantKeyOutOfReach(t, role, outputs["TableName"])
	service := newComputer(t, e)
	service.signIn(e, role)
	service.env = append(service.env, "AWS_SESSION_TOKEN="+role.SessionToken)
	service.run(0, "admin", "--aws", stack, "admit", u.id())

	pair := u.start("pair", "--yes", "--relay", outputs["ApiUrl"], "--app-url", outputs["AppUrl"])
	p.Scan(pair)
	pair.Ends(0)
	u.ask(p, "From another module?")
	service.run(0, "admin", "--aws", stack, "show", u.id()).Shows("connected for")
	service.run(0, "admin", "--aws", stack, "suspend", u.id()).Lacks("AccessDenied")
}

func (e *emulator) assume(t *testing.T, role string) aws.Credentials {
	t.Helper()
	credentials, err := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(e.config), role).Retrieve(t.Context())
	must(t, err)
	return credentials
}
