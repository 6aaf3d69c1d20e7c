//go:build others && linux

package deploytest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"blindpost/internal/test/harness"
)

// staysPrivate follows a private relay from the guide's pipeline through deployments from a clone without its keys, its
// deletion and its recovery, until somebody opens it on purpose.
func staysPrivate(t *testing.T, e *emulator) {
	guide := readSection(t, awsPage, "Deploy with the CDK")
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	unattended := readSection(t, teamPage, "Pipelines").find("(?m)^(make deploy .*)$")
	u.pasteKeys(guide.find("(?s)```json\n(.*?)\n```"))
	u.runs(e, e.newPipeline(t), unattended).Ends(0)
	wantAccess := func(access string) {
		t.Helper()
		u.aws("Blindpost")(0, "status").Shows("access "+access, "The spending brake holds")
	}

	withOnlyProfile := u.withOnlyProfile(e)
	u.pasteKeys("")
	keys := u.runs(e, owner, "make deploy").Ends(2).Prints(`(?s)would revert:\n(.*?)\nTo keep`)
	withOnlyProfile("CDK_PROFILE=work npx aws-cdk@2 diff --fail --method template").Ends(0, "are kept")
	withOnlyProfile("npx aws-cdk@2 deploy --profile work").Ends(1, "CloudFormation refuses", "blindpost:api-logging-role", "Parameter 'WasPrivate'")
	wantAccess("private")

	// These reuse the assembly that has just been refused.
	table := e.outputs(t, "Blindpost")["TableName"]
	withOnlyProfile("npx aws-cdk@2 diff --profile work --app cdk.out").Ends(0)
	withOnlyProfile("npx aws-cdk@2 destroy --force --profile work --app cdk.out").Ends(0)

	newShell(t, e, owner).protectKeptTable(e, table)
	u.pasteKeys(keys + fmt.Sprintf(`"blindpost:table-name": %q,`, table))
	u.runs(e, owner, unattended).Ends(0, allIsWell)
	wantAccess("private")

	const deploy = "npx aws-cdk@2 deploy --profile work --require-approval never"
	withOnlyProfile(deploy + " -c blindpost:personal=false").Ends(0)
	wantAccess("open to anybody")
	u.pasteKeys("")
	withOnlyProfile(deploy).Ends(0, "CloudFormation refuses") // an open relay passes the guard
}

// becomesPrivate begins with an open relay, whose later deployments cannot read the stack, and closes it as its first
// output advises.
func becomesPrivate(t *testing.T, e *emulator) {
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	withOnlyProfile := u.withOnlyProfile(e)
	const deploy = "npx aws-cdk@2 deploy --require-approval never"
	const deployUnread = deploy + " --profile work"
	wantStored := func(want string) {
		t.Helper()
		if got := e.parameter(t, "Blindpost", "WasPrivate"); got != want {
			t.Errorf("the stack has stored WasPrivate=%q, want %q", got, want)
		}
	}

	u.runs(e, owner, deploy).Ends(0)
	advice := section{t, e.outputs(t, "Blindpost")["UsageStep2"]}
	unchanged := withOnlyProfile(deployUnread).Ends(0)
	if n := strings.Count(unchanged.Output.String(), "blindpost: warning:"); n != 1 {
		t.Errorf("the deployment has printed %d warnings, want one: %v", n, unchanged)
	}
	wantStored("")
	withOnlyProfile(deployUnread + " -c blindpost:mailbox-cap=150").Ends(0)
	wantStored("no")

	u.pasteKeys(advice.find(`add ("blindpost:admission": \S+)`))
	withOnlyProfile(deployUnread + " " + advice.find(`(--parameters \S+)`)).Ends(0)

	u.pasteKeys("")
	withOnlyProfile(deployUnread).Ends(1, "Parameter 'WasPrivate'")
	u.aws("Blindpost")(0, "status").Shows("access private")
}

// parameter returns the value that a stack has stored, or "".
func (e *emulator) parameter(t *testing.T, stack, name string) string {
	t.Helper()
	out, err := cloudformation.NewFromConfig(e.config).DescribeStacks(t.Context(), &cloudformation.DescribeStacksInput{StackName: &stack})
	must(t, err)
	for _, p := range out.Stacks[0].Parameters {
		if *p.ParameterKey == name {
			return *p.ParameterValue
		}
	}
	return ""
}

// withOnlyProfile returns a function that runs a line whose only credentials are those of the profile "work".
func (u *deployer) withOnlyProfile(e *emulator) func(line string) *harness.Process {
	profile := fmt.Sprintf("[work]\naws_access_key_id = %s\naws_secret_access_key = %s\n", owner.AccessKeyID, owner.SecretAccessKey)
	must(u.t, os.WriteFile(filepath.Join(u.home, "credentials"), []byte(profile), 0o600))
	return func(line string) *harness.Process {
		u.t.Helper()
		return u.runs(e, aws.Credentials{}, `AWS_SHARED_CREDENTIALS_FILE="$HOME/credentials" `+line)
	}
}
