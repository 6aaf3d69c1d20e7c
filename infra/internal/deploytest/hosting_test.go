//go:build others && linux

package deploytest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// hostCustomers runs the commands of the page for hosts on a private stack that has the page's quota. The provisioning
// service and support have only their policies.
func hostCustomers(t *testing.T, e *emulator, stack string) {
	connected, unopened := newComputer(t, e), newComputer(t, e)
	pro, plain := connected.id(), unopened.id()
	folder := t.TempDir()
	for _, name := range []string{"devices.txt", "unpaid.txt", "paid.txt"} {
		must(t, os.WriteFile(filepath.Join(folder, name), []byte(pro+" pro\n"+plain+"\n"), 0o600))
	}
	as := func(policy string) func(script, id string) *harness.Process {
		filled := strings.NewReplacer("123456789012", account, "eu-central-1", e.config.Region, "Blindpost", stack)
		user := e.newUser(t, "host-"+policy, filled.Replace(readFile(t, "examples/aws-team/"+policy+"-policy.json")))
		s := &shell{t: t, folder: folder, env: append(e.clientEnvironment(user), "HOME="+t.TempDir(), "PATH="+filepath.Dir(*blindpost))}
		return func(script, id string) *harness.Process { return s.paste(script, "Blindpost", stack, " ID", " "+id) }
	}
	service, support := as("enrolment"), as("viewer")
	const admin = "blindpost admin --aws Blindpost "
	outputs := e.outputs(t, stack)
	pair := []string{"pair", "--relay", outputs["ApiUrl"], "--app-url", "https://app.example.org/"}

	enrol := readSection(t, hostingPage, "Enrol and cut off")
	service(enrol.block("admit"), "").Ends(0, pro+": done", plain+": done").Lacks("AccessDenied")
	connected.start(pair...).Expect(harness.LinkPattern)
	service(admin+"show ID", pro).Ends(0, "connected for")

	suspend, resume, _ := strings.Cut(enrol.block("suspend"), "\n")
	service(suspend, "").Ends(0, pro+": done", plain+": done").Lacks("AccessDenied")
	harness.Eventually(t, "the end of the suspended connection", func() bool {
		return strings.Contains(service(admin+"show ID", pro).Ends(0, "suspended").Output.String(), "away")
	})
	unopened.run(1, pair...).Shows("suspended")
	service(admin+"show ID", plain).Ends(0, "suspended", "has not connected")
	service(resume, "").Ends(0, plain+": done").Lacks("AccessDenied")
	unopened.start(pair...).Expect(harness.LinkPattern)
	service(admin+"list", "").Ends(1, "AccessDenied")
	service(admin+"forget ID --yes", plain).Ends(1, "AccessDenied")

	plans := readSection(t, hostingPage, "Plans")
	if got, want := plans.find(`"blindpost:quota": "(.+?)"`), domainOptions.keys["quota"]; got != want {
		t.Errorf("the page's quota is %s, and the stack's %s", got, want)
	}
	support(plans.block("quota"), pro).Ends(0).Prints(`messages-per-day.* (5000)\b`)
	support(plans.block("quota"), plain).Ends(0).Prints(`messages-per-day.* (500)\b`)
	support(readSection(t, hostingPage, "What support can see").block("show"), pro).Ends(0, "(pro)").Lacks("AccessDenied")
}
