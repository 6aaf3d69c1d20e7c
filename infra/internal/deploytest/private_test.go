//go:build others && linux

package deploytest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/internal/harness"
)

// staysPrivate follows a private relay from the guide's pipeline through deployments from a clone without its keys, its
// deletion and its recovery, until somebody opens it on purpose.
func staysPrivate(t *testing.T, e *emulator) {
	guide := readSection(t, awsPage, "Deploy with the CDK")
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	unattended := guide.find("(?m)^(make deploy .*# in a pipeline)$")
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
	withOnlyProfile("npx aws-cdk@2 deploy --profile work").Ends(1, "CloudFormation refuses", "Parameter 'WasPrivate'")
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

// becomesPrivate begins with an open relay that has stored WasPrivate=no, and makes it private as the app's warning advises.
func becomesPrivate(t *testing.T, e *emulator) {
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	withOnlyProfile := u.withOnlyProfile(e)
	const deploy = "npx aws-cdk@2 deploy --profile work --require-approval never"

	first := withOnlyProfile(deploy).Ends(0)
	if n := strings.Count(first.Output.String(), "blindpost: warning:"); n != 1 {
		t.Errorf("the first deployment has printed %d warnings, want one: %v", n, first)
	}
	flag := first.Prints(`deploy them with (--parameters \S+)`)
	if advice := e.outputs(t, "Blindpost")["UsageStep2"]; !strings.Contains(advice, flag) {
		t.Errorf("UsageStep2 is %q, want %s in it", advice, flag)
	}

	u.pasteKeys(first.Prints(`(?s)For a private relay.*?:\n(.*?)\nFor a public relay`))
	withOnlyProfile(deploy + " " + flag).Ends(0)

	u.pasteKeys("")
	withOnlyProfile(deploy).Ends(1, "Parameter 'WasPrivate'")
	u.aws("Blindpost")(0, "status").Shows("access private")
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
