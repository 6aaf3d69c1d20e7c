//go:build others && linux

// Package deploytest deploys the synthesized template into ministack, a third-party emulator of
// AWS, and uses the relay there with the real commands. `make test-deploy` runs it.
package deploytest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/lambda"
)

var (
	python    = flag.String("python", "", "a Python that has ministack")
	blindpost = flag.String("blindpost", "", "the binary under test")
)

// burst fills a mailbox of the default size.
const burst = 200

// stackSettings are all that differs from a deployment without settings.
var stackSettings = map[string]any{
	"blindpost:deletion-protection": false, // ministack's Node runtime cannot run the custom resource
	"blindpost:messages-per-minute": 120,   // the agent waits for the limit once; at the default, three minutes
}

func TestMain(m *testing.M) {
	if os.Getenv(bridgeTemplate) != "" {
		lambda.Start(bridge) // this binary is also the code of the bridge function
	}
	os.Exit(m.Run())
}

func TestDeployment(t *testing.T) {
	if *python == "" || *blindpost == "" {
		t.Fatal("-python and -blindpost are required: run make test-deploy")
	}
	assembly := synthesize(t, stackSettings)
	e := startEmulator(t)
	front := startFront(t, e)
	outputs := e.deploy(t, assembly, front)

	t.Run("web app", func(t *testing.T) { webApp(t, e, outputs) })
	t.Run("stored messages", func(t *testing.T) { storedMessages(t, outputs["Url"], front.ca) })
	t.Run("doctor", func(t *testing.T) { doctor(t, e, front.ca) })
	if n := e.queueLength(t, outputs["IngressDeadLettersUrl"]); n != "0" {
		t.Errorf("the dead-letter queue has %s messages", n)
	}
	e.deleteStack(t)
}

// storedMessages pairs a client, fills its mailbox while it is offline, reads it, and revokes the client.
func storedMessages(t *testing.T, url, ca string) {
	dir := t.TempDir()
	run := func(command string, args ...string) *process {
		common := []string{command, "--ca", ca, "--state", filepath.Join(dir, command+".json")}
		return start(t, command, nil, *blindpost, append(common, args...)...)
	}

	agent := run("agent", "--relay", url)
	client := run("client", "--pair", agent.expect(`{"`))
	agent.expect("y or n?")
	agent.enter("y")
	client.expect("The agent is online.")
	agent.expect("is called")
	client.closeInput()
	client.expectExit(0)
	agent.expect("is away.")
	agent.closeInput()
	agent.expectExit(0)

	var want []string
	for i := range burst {
		want = append(want, fmt.Sprintf("message-%03d", i+1))
	}
	agent = run("agent", "--relay", url)
	agent.enter(strings.Join(want, "\n"))
	agent.closeInput()
	agent.expectExit(0)

	client = run("client")
	client.expect(want[burst-1])
	client.enter("got them")
	agent = run("agent", "--relay", url)
	agent.expect("got them")
	// A repeated message would arrive before one that is sent now.
	want = append(want, "message-last")
	agent.enter(want[burst])
	client.expect(want[burst])

	agent.enter("/revoke 1")
	agent.expect("is out")
	client.expect("has taken back its permission")
	client.expectExit(1)
	agent.closeInput()
	agent.expectExit(0)

	var got []string
	for line := range strings.Lines(client.output()) {
		if i := strings.Index(line, "message-"); i >= 0 {
			got = append(got, strings.TrimSpace(line[i:]))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the client got %d messages, want %d, once each and in order: %v", len(got), len(want), got)
	}
}

// doctor runs `blindpost doctor --aws`. It must fail the checks that ministack cannot pass, and no others.
func doctor(t *testing.T, e *emulator, ca string) {
	p := start(t, "doctor", e.clientEnvironment(), *blindpost, "doctor", "--aws", stackName, "--ca", ca, "--silence", "0", "--timeout", "60s", "--json")
	p.expectExit(1)
	var report struct {
		Checks []struct{ Name, Status, Detail string }
	}
	if err := json.Unmarshal([]byte(p.output()), &report); err != nil {
		t.Fatal(err)
	}
	status := map[string]string{}
	for _, c := range report.Checks {
		t.Logf("%-8s %-15s %s", c.Status, c.Name, c.Detail)
		status[c.Name] = c.Status
		// ministack ignores the table's TimeToLiveSpecification.
		if expected := strings.HasSuffix(c.Detail, "its time to live is off"); c.Status == "failed" && !expected {
			t.Errorf("%s has failed: %s", c.Name, c.Detail)
		}
	}
	for _, name := range []string{"stack", "functions", "authentication", "pairing", "stored", "live", "revocation", "burst"} {
		if status[name] != "ok" {
			t.Errorf("%s is %q, want ok", name, status[name])
		}
	}
}
