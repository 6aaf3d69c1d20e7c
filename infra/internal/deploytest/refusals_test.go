//go:build others && linux

package deploytest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/aws/admitlist"
	"blindpost/internal/test/harness"
)

// deniedRegion is closed to the account by a service control policy.
const deniedRegion = "eu-west-3"

func denyByServiceControlPolicy(w http.ResponseWriter) {
	w.WriteHeader(http.StatusForbidden)
	fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>User: deployer is not authorized to perform: "+
		"cloudformation:DescribeStacks with an explicit deny in a service control policy</Message></Error></ErrorResponse>")
}

// withoutHTTPAPIs deploys into a region that lacks them, and follows the advice to clean up.
func withoutHTTPAPIs(t *testing.T, e *emulator) {
	const stack = "Nowhere"
	run := newComputer(t, e).aws(stack)
	e.inject(t, e.config.Region, "no-http-apis", "")
	for _, operation := range []string{"deploy", "status"} {
		run(1, operation).Shows("The region "+e.config.Region+" has no HTTP APIs", "Choose another region", "aws destroy").Lacks("deploy again")
	}
	e.wantBucketGone(t, run(0, "destroy"))
}

// otherComputers returns a list of ids that never connect.
func otherComputers(n int) string {
	var ids []string
	for i := range n {
		ids = append(ids, fmt.Sprintf("skald/%064x", i))
	}
	return strings.Join(ids, ",")
}

// refusals checks that the commands explain or work around three refusals by AWS: a forbidden region, the access log,
// and a list of admitted ids beyond Lambda's 4 KB of variables. Its IAM user has only the policy that `aws policy`
// prints.
func refusals(t *testing.T, e *emulator) {
	const stack = "Fleet"
	c := newComputer(t, e)
	run := c.aws(stack)
	c.signIn(e, e.newUser(t, "fleet", c.run(0, "aws", "policy", "--stack", stack).Output.String()))

	for _, refused := range []*harness.Process{
		c.run(1, "setup", "--on", "aws", "--yes", "--region", deniedRegion),
		run(1, "deploy", "--region", deniedRegion),
		run(3, "verify", "--region", deniedRegion),
	} {
		refused.Shows("may not use the region " + deniedRegion)
		refused.Lacks("aws policy")
	}

	const warning = "Warning: AWS refused the access log"
	acceptLog := e.inject(t, stack, "access-log", "")
	run(0, "deploy", "--set", "access-log=true").Shows(warning, "role ARN must be set", allIsWell)
	c.run(0, "doctor", "--aws", stack, "--quick", "--timeout", "60s").Shows("is protected from deletion")
	run(0, "status").Shows("access log off")

	last := newComputer(t, e)
	run(0, "deploy", "--admit", otherComputers(admitlist.Most-2), "--admit", last.id()).Shows(warning, allIsWell)
	tooMany := run(1, "deploy", "--admit", newComputer(t, e).id())
	tooMany.Shows("320 computers")
	tooMany.Lacks("Uploading")
	c.run(0, "admin", "--aws", stack, "list", "--admitted", "--json").Shows(last.id())
	outputs := e.outputs(t, stack)
	pairing := []string{"pair", "--yes", "--relay", outputs["ApiUrl"], "--app-url", outputs["AppUrl"]}
	pair := last.start(pairing...)
	newPhone(t, e).Scan(pair)
	pair.Ends(0)
	last.run(0, "daemon", "stop")

	acceptLog()
	removal := run(0, "deploy", "--remove", last.id(), "--remove", otherComputers(1))
	removal.Shows("Turning on the access log", "Removed: "+last.id(), "Removed: "+otherComputers(1), allIsWell)
	removal.Lacks(warning)
	run(0, "status").Lacks("access log off")
	refused := last.run(1, pairing...).Shows("aws deploy --admit " + last.id())
	e.wantOnlyKnown(t, outputs["TableName"])
	// The advice for a stack of the CDK works on this kind too.
	admission := strings.Replace(refused.Prints(adminAdvice), "--aws Blindpost", "--aws "+stack, 1)
	start(t, append(slices.Clone(c.env), "PATH="+filepath.Dir(*blindpost)), "/bin/sh", "-c", admission).Ends(0)
	last.start(pairing...).Expect(harness.LinkPattern)

	// The logging role breaks later, and an update changes the stage.
	e.inject(t, stack, "access-log", "")
	run(0, "deploy", "--set", "throttle-rate=15").Shows(warning, allIsWell)
}
