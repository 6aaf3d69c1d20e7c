//go:build others && linux

package deploytest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/internal/test/harness"
)

// staysPrivate follows a relay from the guide's pipeline through a deployment that cannot read the stack, its deletion and
// its recovery. A clone without the recovered table's key can then destroy the stack, but not deploy it.
func staysPrivate(t *testing.T, e *emulator) {
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	unattended := readSection(t, teamPage, "Pipelines").find("(?m)^(make deploy .*)$")
	u.runs(e, e.newPipeline(t), unattended).Ends(0)
	wantPrivate := func() {
		t.Helper()
		u.aws("Blindpost")(0, "status").Shows("access private", "The spending brake holds")
	}

	withOnlyProfile := u.withOnlyProfile(e)
	withOnlyProfile(plainDeploy+" --profile work").Ends(0, "the deployed stack cannot be read").Lacks("logging role")
	withOnlyProfile(plainDeploy+" --profile work -c blindpost:access-log=true").Ends(1, "set blindpost:api-logging-role")
	wantPrivate()

	table := e.outputs(t, "Blindpost")["TableName"]
	withOnlyProfile("npx aws-cdk@2 destroy --force --profile work --app cdk.out").Ends(0)
	newShell(t, e, owner).protectKeptTable(e, table)
	u.pasteKeys(fmt.Sprintf(`"blindpost:table-name": %q,`, table))
	u.runs(e, owner, unattended).Ends(0, allIsWell)
	wantPrivate()

	u.pasteKeys("")
	withOnlyProfile("CDK_PROFILE=work "+plainDeploy).Ends(1, "would revert", table)
	u.runs(e, owner, "npx aws-cdk@2 destroy --force").Ends(0)
	if e.outputs(t, "Blindpost") != nil {
		t.Error("the refusal has kept the stack from being destroyed")
	}
}

const plainDeploy = "npx aws-cdk@2 deploy --require-approval never"

// withOnlyProfile returns a function that runs a line whose only credentials are those of the profile "work".
func (u *deployer) withOnlyProfile(e *emulator) func(line string) *harness.Process {
	profile := fmt.Sprintf("[work]\naws_access_key_id = %s\naws_secret_access_key = %s\n", owner.AccessKeyID, owner.SecretAccessKey)
	must(u.t, os.WriteFile(filepath.Join(u.home, "credentials"), []byte(profile), 0o600))
	return func(line string) *harness.Process {
		u.t.Helper()
		return u.runs(e, aws.Credentials{}, `AWS_SHARED_CREDENTIALS_FILE="$HOME/credentials" `+line)
	}
}
