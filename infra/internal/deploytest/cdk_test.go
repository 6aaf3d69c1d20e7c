//go:build others && linux

package deploytest

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"blindpost/internal/test/harness"
)

// withCDK follows the manual's way for the CDK, with the CDK's own command.
func withCDK(t *testing.T, e *emulator) {
	const stack = "WithCDK"
	c := newComputer(t, e)
	p := newPhone(t, e)
	clone := newClone(t)
	tool := c.tools(e, owner, clone)
	out := t.TempDir()
	verifyTimeout := 10 * time.Second
	deploy := func(status int, settings ...string) *harness.Process {
		t.Helper()
		args := strings.Join(deployArgs(stack, out, settings...), " ")
		return tool(status, "make", "deploy", "DEPLOY_WITH="+*cdk, "ARGS="+args, "VERIFY_ARGS=--verify-timeout "+verifyTimeout.String())
	}
	id := c.id()
	admitted := otherComputers(64) + "," + id
	kept := object{"blindpost:admitted": admitted, "blindpost:web-push-hosts": p.pushes.Host}
	writeProject(t, clone, kept)

	e.bootstrap(t, c)
	repair := e.inject(t, stack, "route", "role")
	deploy(2).Shows("FAILED authentication", "add this to its ARGS: -c blindpost:frame-function=true")
	verifyTimeout = waitTimeout
	deploy(0, "frame-function=true").Shows("FloodCost = The spending brake holds a flood to about 28 USD", allIsWell)
	repair()
	wantRunnableByAll(t, out)
	outputs := e.outputs(t, stack)
	pair := c.start(append(strings.Fields(outputs["PairCommand"])[1:], "--yes")...)
	p.Scan(pair)
	pair.Ends(0)
	c.ask(p, "Before the update?")
	webApp(t, e, outputs)

	for _, operation := range []string{"deploy", "destroy"} {
		c.run(1, "aws", operation, "--stack", stack, "--yes").Shows("was not deployed by this command")
	}
	writeProject(t, clone, nil)
	deploy(2).Shows("would revert", id)
	pushHosts := "web-push-hosts=" + p.pushes.Host
	pipeline := c.tools(e, e.newPipeline(t), clone)
	pipeline(1, *cdk, append([]string{"deploy"}, deployArgs(stack, out, pushHosts)...)...).Shows("would revert", id)
	plain := tool(0, *cdk, append([]string{"deploy"}, deployArgs(stack, out, pushHosts, "admitted="+admitted)...)...)
	plain.Shows("a deployment reverts", "blindpost:frame-function")
	c.run(0, "daemon", "stop")
	c.ask(p, "Without the setting frame-function?")
	// Settings also work in the file for all stacks of a user.
	must(t, os.WriteFile(filepath.Join(c.home, ".cdk.json"), []byte(encode(t, object{"context": kept})), 0o600))

	// With this limit the agent of storedMessages waits once; at the default, three minutes.
	deploy(0, "frame-function=", "admission=open", "brake=false", "admitted=", "messages-per-minute=120").Shows(allIsWell)
	c.ask(p, "After the update?")
	storedMessages(t, outputs["Url"], e.file)
	c.doctor(stack)
	if n := e.queueLength(t, outputs["IngressDeadLettersUrl"]); n != "0" {
		t.Errorf("the dead-letter queue has %s messages", n)
	}

	c.run(0, "daemon", "stop")
	tool(0, *cdk, "destroy", "--force", "--no-notices", "--app", out)
	if e.outputs(t, stack) != nil {
		t.Error("the stack is still there")
	}
	if !e.hasTable(t, outputs["TableName"]) {
		t.Error("the protected table has gone with the stack")
	}
}

// newClone returns a folder with links to the source and a cdk.json of its own, which has none of the developer's settings.
func newClone(t *testing.T) string {
	t.Helper()
	source, err := filepath.Abs(root)
	must(t, err)
	entries, err := os.ReadDir(source)
	must(t, err)
	clone := t.TempDir()
	for _, entry := range entries {
		name := entry.Name()
		if name != ".git" && name != "bin" && !strings.HasPrefix(name, "cdk.") {
			must(t, os.Symlink(filepath.Join(source, name), filepath.Join(clone, name)))
		}
	}
	writeProject(t, clone, nil)
	return clone
}

// writeProject makes these the only settings in the cdk.json of a clone.
func writeProject(t *testing.T, clone string, settings object) {
	t.Helper()
	project := harness.CDKProject(t, root)
	maps.Copy(project.Context, settings)
	must(t, os.WriteFile(filepath.Join(clone, "cdk.json"), []byte(encode(t, project)), 0o600))
}

// newPipeline returns credentials that may only assume the roles of the bootstrap.
func (e *emulator) newPipeline(t *testing.T) aws.Credentials {
	t.Helper()
	allow := func(resource string, actions ...string) string {
		return encode(t, object{"Version": "2012-10-17", "Statement": []object{{"Effect": "Allow", "Action": actions, "Resource": resource}}})
	}
	// The lookup role has AWS's managed policy ReadOnlyAccess, which ministack lacks. This is a part of it.
	_, err := iam.NewFromConfig(e.config).PutRolePolicy(t.Context(), &iam.PutRolePolicyInput{
		RoleName:       aws.String("cdk-hnb659fds-lookup-role-" + account + "-" + e.config.Region),
		PolicyName:     aws.String("ReadOnlyAccess"),
		PolicyDocument: aws.String(allow("*", "cloudformation:Describe*", "cloudformation:Get*", "cloudformation:List*", "apigateway:GET", "ssm:Get*")),
	})
	must(t, err)
	return e.newUser(t, "pipeline-"+e.config.Region, allow("arn:aws:iam::*:role/cdk-*", "sts:AssumeRole"))
}

// tools returns a function that runs make or the CDK's command in a clone, with a strict umask.
func (c *computer) tools(e *emulator, as aws.Credentials, clone string) func(status int, program string, args ...string) *harness.Process {
	env := append(e.clientEnvironment(as), toolEnvironment(c.t, c.home)...)
	return func(status int, program string, args ...string) *harness.Process {
		c.t.Helper()
		run := start(c.t, env, "sh", append([]string{"-c", `umask 027 && cd "$0" && exec "$@"`, clone, program}, args...)...)
		run.CloseInput()
		run.Ends(status)
		return run
	}
}

// bootstrap runs outside the repository's root, where the CDK's command would first run the app.
func (e *emulator) bootstrap(t *testing.T, c *computer) {
	env := append(e.clientEnvironment(owner), toolEnvironment(t, c.home)...)
	run := startUnlogged(t, env, *cdk, "bootstrap", "aws://"+account+"/"+e.config.Region, "--no-notices")
	run.CloseInput()
	run.Ends(0)
}

func deployArgs(stack, assembly string, settings ...string) []string {
	return append(stackArgs(stack, assembly, settings...), "--require-approval", "never")
}

// hostArchitecture is Lambda's name for this machine's processor.
var hostArchitecture = map[string]string{"amd64": "x86_64", "arm64": "arm64"}[runtime.GOARCH]

// stackArgs are the CDK's arguments for a stack that the emulator can run.
func stackArgs(stack, assembly string, settings ...string) []string {
	args := []string{"--no-notices", "--output", assembly}
	for _, s := range append(settings, "stack-name="+stack, "architecture="+hostArchitecture) {
		args = append(args, "-c", "blindpost:"+s)
	}
	return args
}

// wantRunnableByAll checks the modes that the CDK copies into the functions' zip files.
func wantRunnableByAll(t *testing.T, assembly string) {
	t.Helper()
	programs, err := filepath.Glob(filepath.Join(assembly, "asset.*", "bootstrap"))
	if err != nil || len(programs) != 4 {
		t.Fatalf("the staged programs are %v (%v), want four", programs, err)
	}
	for _, name := range programs {
		info, err := os.Stat(name)
		must(t, err)
		if got := info.Mode().Perm(); got != 0o755 {
			t.Errorf("%s has the mode %o, want 755", name, got)
		}
	}
}

// toolEnvironment lets Go and Node run in another home, with the caches of this one and without downloads.
func toolEnvironment(t *testing.T, home string) []string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	env := []string{
		"HOME=" + home, "PATH=" + os.Getenv("PATH"), "XDG_CACHE_HOME=" + cache, "GOPROXY=off",
		"CDK_DISABLE_CLI_TELEMETRY=true", "CDK_DISABLE_VERSION_CHECK=true",
		"AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED=true",
		"GOGC=400", // the go commands of each synthesis then take less CPU
	}
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOFLAGS", "GOTOOLCHAIN", "CGO_ENABLED"} {
		value, err := exec.Command("go", "env", name).Output()
		must(t, err)
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	return env
}
