//go:build others && linux

package deploytest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigatewayv2"
	"github.com/aws/aws-sdk-go-v2/service/apigatewayv2/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"blindpost/internal/test/harness"
)

// lastLoggingRelease is v0.17.0, the last one whose stack had the access log, and set the region's logging role, by default.
const lastLoggingRelease = "b02bfc74"

func upgradeLoggingByCDK(t *testing.T, e *emulator) {
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
	e.bootstrap(t, u.computer)
	former := *u
	former.clone = unpackRelease(t, lastLoggingRelease)
	admitted := " -c blindpost:admitted=" + u.id()
	former.runs(e, owner, plainDeploy+admitted).Ends(0)
	u.wantOnlyTheLogOff(e, p, func() *harness.Process {
		return u.runs(e, owner, "make deploy ARGS='--require-approval never"+admitted+"'").Ends(0, "set blindpost:access-log to true").Lacks(appWarning)
	})
}

func upgradeLoggingByCommand(t *testing.T, e *emulator) {
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
	former := filepath.Join(t.TempDir(), "blindpost")
	start(t, os.Environ(), filepath.Join(unpackRelease(t, lastLoggingRelease), "packaging", "build"), former, "-ldflags=-s -w").Input("").Ends(0)
	start(t, u.env, former, "aws", "deploy", "--yes", "--set", "web-push-hosts="+p.pushes.Host, "--set", "connections-per-ip=200").Input("").Ends(0)
	run := u.aws("Blindpost")
	role := u.wantOnlyTheLogOff(e, p, func() *harness.Process { return run(0, "deploy").Shows("pass --set access-log=true") })

	// Other APIs may log through the stack's former role by now.
	run(0, "deploy", "--set", "access-log=true").Shows("It keeps the logging role", "Turning on the access log", allIsWell)
	if got := e.loggingRole(t); got != role {
		t.Errorf("with the log on again, the region's logging role is %q, and was %q", got, role)
	}
}

// wantOnlyTheLogOff pairs a phone, and upgrades the stack. It returns the region's logging role.
func (u *deployer) wantOnlyTheLogOff(e *emulator, p *phone, upgrade func() *harness.Process) string {
	const stack = "Blindpost"
	t := u.t
	outputs := e.outputs(t, stack)
	pair := u.start("pair", "--yes", "--relay", outputs["ApiUrl"], "--app-url", outputs["AppUrl"])
	p.Scan(pair)
	pair.Ends(0)
	role := e.loggingRole(t)
	before := e.physicalIDs(t, stack)
	group := *e.resource(t, stack, "AccessLog")

	upgrade().Shows("turns the access log off", allIsWell)
	after := e.physicalIDs(t, stack)
	var changed []string
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if after[id] != before[id] {
			changed = append(changed, strings.TrimRight(id, "0123456789ABCDEF")+"="+after[id])
		}
	}
	if want := []string{"ApiAccount=", "ApiLoggingRole="}; !slices.Equal(changed, want) {
		t.Errorf("the upgrade has changed the resources %q, want %q", changed, want)
	}
	if got := e.loggingRole(t); got != role || role == "" {
		t.Errorf("the region's logging role is %q, and was %q", got, role)
	}
	u.aws(stack)(0, "status").Lacks("access log", "access-log")

	// CloudFormation may leave the stage with settings that its template has lost.
	_, err := apigatewayv2.NewFromConfig(e.config).UpdateStage(t.Context(), &apigatewayv2.UpdateStageInput{
		ApiId: e.resource(t, stack, "Api"), StageName: aws.String("prod"),
		AccessLogSettings: &types.AccessLogSettings{
			DestinationArn: aws.String("arn:aws:logs:" + e.config.Region + ":" + account + ":log-group:" + group),
			Format:         aws.String("$context.requestId"),
		},
	})
	must(t, err)
	u.run(0, "daemon", "stop")
	u.ask(p, "After the upgrade?")
	return role
}

// physicalIDs returns the ids of a stack's resources, by their logical ids.
func (e *emulator) physicalIDs(t *testing.T, stack string) map[string]string {
	t.Helper()
	out, err := cloudformation.NewFromConfig(e.config).ListStackResources(t.Context(), &cloudformation.ListStackResourcesInput{StackName: &stack})
	must(t, err)
	ids := map[string]string{}
	for _, r := range out.StackResourceSummaries {
		ids[*r.LogicalResourceId] = aws.ToString(r.PhysicalResourceId)
	}
	return ids
}

// unpackRelease returns a folder with the code of a commit. With today's dependencies it needs no download, and the CDK
// is not compiled a second time. The table in memory and package rawjson are today's too, because go.mod lacks
// their former libraries.
func unpackRelease(t *testing.T, commit string) string {
	folder := t.TempDir()
	const unpack = `cd "$0"; git archive "$1" | tar -xC "$2"; cp go.mod go.sum "$2"; go -C "$2" mod edit -module blindpost
		mkdir -p "$2/internal/util/rawjson"
		for file in shared/table/mem/*.go internal/util/rawjson/rawjson.go; do sed "s,$(go list -m),blindpost," "$file" >"$2/$file"; done`
	start(t, os.Environ(), "sh", "-ec", unpack, root, commit, folder).Input("").Ends(0)
	return folder
}
