//go:build others && linux

package deploytest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"blindpost/internal/harness"
)

// withCDK follows the manual's way for the CDK, with the CDK's own command.
func withCDK(t *testing.T, e *emulator) {
	const stack = "WithCDK"
	c := newComputer(t, e)
	p := newPhone(t, e)
	tool := c.tools(e)
	out := t.TempDir()
	verifyTimeout := 10 * time.Second
	deploy := func(status int, settings ...string) *harness.Process {
		t.Helper()
		args := strings.Join(deployArgs(stack, out, settings...), " ")
		return tool(status, "make", "deploy", "DEPLOY_WITH="+*cdk, "ARGS="+args, "VERIFY_ARGS=--verify-timeout "+verifyTimeout.String())
	}
	id := c.id()
	lasting := filepath.Join(c.home, ".cdk.json")
	kept := []byte(encode(t, object{"context": object{"blindpost:personal": true, "blindpost:brake": true, "blindpost:admitted": otherComputers(64) + "," + id, "blindpost:web-push-hosts": p.pushes.Host}}))
	must(t, os.WriteFile(lasting, kept, 0o600))

	e.bootstrap(t, c)
	repair := e.inject(t, stack, "route", "role")
	deploy(2).Shows("FAILED authentication", "add this to its ARGS: -c blindpost:frame-function=true")
	verifyTimeout = waitTimeout
	deploy(0, "frame-function=true").Shows("FloodCost = The spending brake holds a flood to about 28 USD", allIsWell)
	repair()
	wantRunnableByAll(t, out)
	outputs := e.outputs(t, stack)
	pair := c.start(append(strings.Fields(outputs["UsageStep1"])[1:], "--yes")...)
	p.Scan(pair)
	pair.Ends(0)
	c.ask(p, "Before the update?")
	webApp(t, e, outputs)

	for _, operation := range []string{"deploy", "destroy"} {
		c.run(1, "aws", operation, "--stack", stack, "--yes").Shows("was not deployed by this command")
	}
	must(t, os.Remove(lasting))
	deploy(2).Shows("would revert", `"blindpost:personal": "true"`, id)
	pushHosts := "web-push-hosts=" + p.pushes.Host
	plain := tool(0, *cdk, append([]string{"deploy"}, deployArgs(stack, out, pushHosts)...)...)
	plain.Shows(`are kept: "blindpost:personal": "true", "blindpost:brake": "true"`, "a deployment reverts", "blindpost:frame-function", id)
	if after := e.outputs(t, stack); after["FloodCost"] != outputs["FloodCost"] || after["UsageStep2"] != outputs["UsageStep2"] {
		t.Errorf("after a plain cdk deploy the outputs are %v, want the same admission and brake as in %v", after, outputs)
	}
	tool(0, *cdk, append([]string{"diff", "--fail", "--method", "template"}, stackArgs(stack, out, pushHosts)...)...)
	c.run(0, "daemon", "stop")
	c.ask(p, "Without the setting admitted?")
	must(t, os.WriteFile(lasting, kept, 0o600))

	// With this limit the agent of storedMessages waits once; at the default, three minutes.
	deploy(0, "frame-function=", "admission=open", "admitted=", "messages-per-minute=120").Shows(allIsWell)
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
}

// tools returns a function that runs make or the CDK's command in the repository's root, with a strict umask.
func (c *computer) tools(e *emulator) func(status int, program string, args ...string) *harness.Process {
	env := append(e.clientEnvironment(owner), toolEnvironment(c.t, c.home)...)
	return func(status int, program string, args ...string) *harness.Process {
		c.t.Helper()
		run := start(c.t, env, "sh", append([]string{"-c", `umask 027 && cd "$0" && exec "$@"`, root, program}, args...)...)
		run.CloseInput()
		run.Ends(status)
		return run
	}
}

// bootstrap runs outside the repository's root, where the CDK's command would first run the app.
func (e *emulator) bootstrap(t *testing.T, c *computer) {
	env := append(e.clientEnvironment(owner), toolEnvironment(t, c.home)...)
	run := start(t, env, *cdk, "bootstrap", "aws://"+account+"/"+e.config.Region, "--no-notices")
	run.CloseInput()
	run.Ends(0)
}

func deployArgs(stack, assembly string, settings ...string) []string {
	return append(stackArgs(stack, assembly, settings...), "--require-approval", "never")
}

// stackArgs are the CDK's arguments for a stack that the emulator can run.
func stackArgs(stack, assembly string, settings ...string) []string {
	args := []string{"--no-notices", "--output", assembly}
	for _, s := range append(settings,
		"stack-name="+stack, "architecture="+map[string]string{"amd64": "x86_64", "arm64": "arm64"}[runtime.GOARCH],
		"deletion-protection=false", // ministack's Node runtime cannot run the custom resource
	) {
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
		"CDK_DISABLE_CLI_TELEMETRY=true", "JSII_SILENCE_WARNING_END_OF_LIFE_NODE_VERSION=20,22",
		"AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED=true",
	}
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOFLAGS", "CGO_ENABLED"} {
		value, err := exec.Command("go", "env", name).Output()
		must(t, err)
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	return env
}
