//go:build others && linux

// Package deploytest deploys the relay into ministack, a third-party emulator of AWS, with the CDK's
// command and with a release archive, and uses it there with the real commands. `make test-deploy` runs it.
package deploytest

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/test/harness"
)

var (
	python    = flag.String("python", "", "a Python that has ministack")
	cdk       = flag.String("cdk", "", "the CDK's command")
	awsCLI    = flag.String("aws", "", "the AWS CLI, which the part readme does not need")
	nodePath  = flag.String("node-path", "", "a node_modules with the SDK that Lambda's runtime gives the CDK's custom resource")
	blindpost = flag.String("blindpost", "", "the binary of an unpacked release archive; the part readme takes any build")
	part      = flag.String("part", "", "the part of the scenarios to run")
	screens   = flag.Bool("screens", false, "log what each command has printed")
)

// burst fills a mailbox of the default size.
const burst = 200

const scenariosAtOnce = 5

const allIsWell = "Everything works"

func TestMain(m *testing.M) {
	if os.Getenv(isolatedVariable) == "" {
		os.Exit(runIsolated())
	}
	os.Exit(m.Run())
}

// scenario is one user's way through the manual, in a region of its own.
type scenario struct {
	name, region string
	run          func(*testing.T, *emulator)
}

// parts run one at a time, each with a new emulator. mk/deploy.mk lists them too, and each is a step of .ci/run.
// The longest scenarios of a part come first, so that none runs alone at the end.
var parts = map[string][]scenario{
	"readme": {
		{"README", "eu-south-1", byReadme},
	},
	"cdk": {
		{"team", teamRegion, asTeam},
		{"CDK", "us-east-1", withCDK},
		{"private", "ap-northeast-1", staysPrivate},
		{"clients", clientsRegion, withOtherClients},
		{"own-app", "ca-west-1", inOwnApp},
		{"domain", domainRegion, withDomain},
		{"public", "ap-southeast-2", public},
		{"large", "ap-southeast-3", grown},
	},
	"command": {
		{"route", "eu-west-2", brokenRoute},
		{"CLI", "ap-northeast-3", withAWSCLI},
		{"recovery", "ca-central-1", recovery},
		{"setup", "eu-north-1", withSetup},
		{"brake", "eu-central-1", brake},
		{"refusals", "us-east-2", refusals},
		{"degraded", "ap-south-1", degraded},
		{"undelivered", "eu-west-1", undelivered},
		{"stuck", "us-west-2", stuckStack},
		{"trail", "ap-northeast-2", deliveryLog},
		{"move", "us-west-1", moveFromServer},
		{"region", "mx-central-1", withoutHTTPAPIs},
	},
	"upgrades": {
		{"upgrade-open", "ap-southeast-1", upgradeOpen},
		{"upgrade-private", "ap-south-2", upgradePrivate},
		{"upgrade-log-command", "eu-south-2", upgradeLoggingByCommand},
		{"upgrade-log-CDK", "il-central-1", upgradeLoggingByCDK},
	},
}

func TestDeployment(t *testing.T) {
	if *python == "" || *cdk == "" || *nodePath == "" || *blindpost == "" {
		t.Fatal("-python, -cdk, -node-path and -blindpost are required: run make test-deploy")
	}
	if parts[*part] == nil {
		t.Fatalf("the part is %q, but must be one of %v", *part, slices.Sorted(maps.Keys(parts)))
	}
	e := startEmulator(t)
	var running errgroup.Group // t.Parallel would choose its own order
	running.SetLimit(scenariosAtOnce)
	for _, scenario := range parts[*part] {
		running.Go(func() error {
			t.Run(scenario.name, func(t *testing.T) {
				region := e.in(scenario.region)
				t.Cleanup(func() { region.deleteFunctions(t) })
				scenario.run(t, region)
			})
			return nil
		})
	}
	must(t, running.Wait())
}

// object is a JSON object.
type object = map[string]any

func encode(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	must(t, err)
	return string(b)
}

// storedMessages pairs a client, fills its mailbox while it is offline, reads it, and revokes the client.
func storedMessages(t *testing.T, url, ca string) {
	dir := t.TempDir()
	run := func(command string, args ...string) *harness.Process {
		common := []string{command, "--ca", ca, "--state", filepath.Join(dir, command+".json")}
		return start(t, nil, *blindpost, append(common, args...)...)
	}

	agent := run("agent", "--relay", url)
	client := run("client", "--pair", agent.Line(`{"`))
	agent.Line("y or n?")
	agent.Enter("y")
	client.Line("The agent is online.")
	agent.Line("is called")
	client.CloseInput()
	client.Ends(0)
	agent.Line("is away.")
	agent.CloseInput()
	agent.Ends(0)

	var want []string
	for i := range burst {
		want = append(want, fmt.Sprintf("message-%03d", i+1))
	}
	agent = run("agent", "--relay", url)
	agent.Enter(strings.Join(want, "\n"))
	agent.CloseInput()
	agent.Ends(0)

	client = run("client")
	client.Line(want[burst-1])
	client.Enter("got them")
	agent = run("agent", "--relay", url)
	agent.Line("got them")
	// A repeated message would arrive before one that is sent now.
	want = append(want, "message-last")
	agent.Enter(want[burst])
	client.Line(want[burst])

	agent.Enter("/revoke 1")
	agent.Line("is out")
	client.Line("has taken back its permission")
	client.Ends(1)
	agent.CloseInput()
	agent.Ends(0)

	var got []string
	for line := range strings.Lines(client.Output.String()) {
		if i := strings.Index(line, "message-"); i >= 0 {
			got = append(got, strings.TrimSpace(line[i:]))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the client got %d messages, want %d, once each and in order: %v", len(got), len(want), got)
	}
}

// doctor runs `blindpost doctor --aws` on a stack with open admission.
func (c *computer) doctor(stack string) {
	t := c.t
	p := c.run(0, "doctor", "--aws", stack, "--silence", "0", "--timeout", "60s", "--json")
	var report struct {
		Checks []struct{ Name, Status, Detail string }
	}
	if err := json.Unmarshal([]byte(p.Output.String()), &report); err != nil {
		t.Fatal(err)
	}
	status := map[string]string{}
	for _, c := range report.Checks {
		status[c.Name] = c.Status
	}
	for _, name := range []string{"stack", "functions", "web app", "authentication", "pairing", "stored", "live", "reachability", "revocation", "burst", "large frame"} {
		if status[name] != "ok" {
			t.Errorf("%s is %q, want ok", name, status[name])
		}
	}
}
