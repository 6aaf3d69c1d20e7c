//go:build aws

package localaws_test

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/rig"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// describe mocks the CloudFormation and Lambda calls that describe the stack.
func (f *front) describe(w http.ResponseWriter, r *http.Request) {
	action := r.FormValue("Action")
	result := ""
	switch action {
	case "DescribeStacks":
		if r.FormValue("StackName") == "Blindpost" {
			result = "<Stacks><member><StackStatus>CREATE_COMPLETE</StackStatus></member></Stacks>"
		}
	case "ListStackResources":
		if r.FormValue("StackName") != "Blindpost" {
			http.Error(w, "<ErrorResponse><Error><Code>ValidationError</Code></Error></ErrorResponse>", http.StatusBadRequest)
			return
		}
		for name := range localaws.Names {
			result += fmt.Sprintf("<member><LogicalResourceId>%s0123ABCD</LogicalResourceId><PhysicalResourceId>%[1]s</PhysicalResourceId></member>", name)
		}
		result = "<StackResourceSummaries>" + result + "</StackResourceSummaries>"
	default:
		variables := map[string]string{}
		for _, line := range f.Environment {
			name, value, _ := strings.Cut(line, "=")
			variables[name] = value
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"Environment": map[string]any{"Variables": variables}})
		return
	}
	fmt.Fprintf(w, "<%sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", action, result)
}

// operate runs the binary with credentials and without any setting, and checks what it says.
func (f *front) operate(status int, want string, args ...string) {
	f.t.Helper()
	f.operateWith("", status, want, args...)
}

// operateWith is operate with a standard input. It returns the requests to CloudFormation and Lambda.
func (f *front) operateWith(input string, status int, want string, args ...string) (requests []string) {
	f.t.Helper()
	var mu sync.Mutex
	control := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, cmp.Or(r.FormValue("Action"), r.URL.Path))
		f.describe(w, r)
	}))
	defer control.Close()
	cmd := exec.Command(filepath.Join(binaries, "blindpost"), args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Env = []string{"HOME=" + f.Dir, "AWS_REGION=" + localaws.Region, "AWS_ACCESS_KEY_ID=local", "AWS_SECRET_ACCESS_KEY=local", "AWS_ENDPOINT_URL=" + control.URL}
	for _, line := range f.Environment {
		if strings.HasPrefix(line, "AWS_") {
			cmd.Env = append(cmd.Env, line)
		}
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), want) {
		f.t.Fatalf("%v: %v; want status %d and %q in:\n%s", args, err, status, want, out)
	}
	mu.Lock()
	defer mu.Unlock()
	return requests
}

func (f *front) admin(want string, args ...string) {
	f.t.Helper()
	f.operate(0, want, append([]string{"admin", "--aws", "Blindpost", "--yes"}, args...)...)
}

// The subcommands of `blindpost admin --aws` work on a running stack, through its DynamoDB table.
func TestAdminOverTheTable(t *testing.T) {
	t.Parallel()
	f := open(t, plan{})
	h, agent := f.household()
	id := "skald/" + h.agent.Namespace().Hex()
	agent.send(h.letter(1))
	agent.send(h.letter(2))
	agent.barrier()
	f.operate(1, "failed to read the stack Other", "admin", "list", "--aws", "Other")
	f.admin(`"waiting": 2`, "overview", "--json")
	f.admin("done", "admit", id, "--label", "Ana")
	f.admin("Ana", "list")
	f.admin(h.phone.PublicKey().Hex(), "show", id[:14])
	f.admin("2 messages dropped", "purge", id)
	f.admin(" 0 faults", "check")

	agent.send(h.letter(3))
	phone := h.dialPhone()
	phone.wantLetters(3, 3, false)
	phone.barrier()
	f.admin("1 connections closed", "revoke", id, h.phone.PublicKey().Hex())
	phone.wantClosed()
	agent.await("OFFLINE", func(f *skaldpb.RelayFrame) bool {
		return f.GetPresenceEvent().GetStatus() == skaldpb.Status_STATUS_OFFLINE
	})
	if _, err := f.dial(h.phoneAuth()); err == nil {
		t.Error("a revoked phone came in")
	}

	f.admin("1 connections closed", "suspend", id)
	agent.wantClosed()
	if _, err := f.dial(skald.AgentAuth(h.agent)); err == nil {
		t.Error("a suspended agent came in")
	}
	f.admin("done", "resume", id)
	agent = h.dialAgent()
	agent.barrier()
	f.admin("1 connections closed", "disconnect", id)
	agent.wantClosed()
	f.admin("can connect again, because admission is open", "forget", id)
	f.admin("There are no namespaces", "list")
}

// With admission set to ask, a new agent is refused until the operator admits it.
func TestAdminAdmitsAnAgent(t *testing.T) {
	t.Parallel()
	f := open(t, plan{stack: localaws.Options{Env: []string{"BLINDPOST_ADMISSION=ask", "BLINDPOST_QUOTA=members=0"}}})
	agent, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.dial(skald.AgentAuth(agent)); err == nil {
		t.Fatal("an agent connected before it was admitted, want a refusal")
	}
	id := agent.Namespace().Hex()
	f.admin(id, "list", "--asking")
	f.operate(1, "the source is empty", "migrate", "--data-dir", rig.DataDir(t), "--from-table", f.Table)
	f.admin("done", "admit", "skald/"+id[:8])
	f.mustDial(skald.AgentAuth(agent))
	f.admin("members=77", "quota", "--set", "members=77")
	f.admin(`"limit": 77`, "quota", id, "--json")
}

func TestAdminTakesManyIDsWithTwoRequestsToTheControlPlanes(t *testing.T) {
	t.Parallel()
	f := open(t, plan{stack: localaws.Options{Env: []string{"BLINDPOST_ADMISSION=ask"}}})
	agent, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	var input, admitted, done strings.Builder
	for i := range 2000 {
		id := fmt.Sprintf("skald/%064x", i)
		if i == 1000 {
			id = "skald/" + agent.Namespace().Hex()
		}
		fmt.Fprintln(&input, id, "customer", i)
		fmt.Fprintf(&admitted, "%s: done, with the label \"customer %d\"\n", id, i)
		fmt.Fprintln(&done, id+": done")
	}
	outputs := map[string]string{"admit": admitted.String(), "suspend": done.String(), "resume": done.String()}
	for _, command := range []string{"admit", "suspend", "resume"} {
		got := f.operateWith(input.String(), 0, outputs[command], "admin", "--aws", "Blindpost", command, "-")
		if want := []string{"ListStackResources", "/2015-03-31/functions/Sweeper/configuration"}; !slices.Equal(got, want) {
			t.Errorf("%s - made the requests %q, want %q", command, got, want)
		}
		if command == "suspend" {
			if _, err := f.dial(skald.AgentAuth(agent)); err == nil {
				t.Error("a suspended agent came in")
			}
		}
	}
	f.mustDial(skald.AgentAuth(agent))
}

func TestForgetWarnsOfAnAgentThatTheStackAdmits(t *testing.T) {
	t.Parallel()
	agent, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id := "skald/" + agent.Namespace().Hex()
	f := open(t, plan{stack: localaws.Options{Env: []string{"BLINDPOST_ADMISSION=list", "BLINDPOST_ADMITTED=" + id}}})
	f.mustDial(skald.AgentAuth(agent))
	f.admin("access  private", "overview")
	f.admin("aws deploy --stack Blindpost --remove "+id, "forget", id)
	f.mustDial(skald.AgentAuth(agent))
}

// `blindpost migrate` moves an agent and its phone from a standalone relay to DynamoDB, and on to
// another standalone relay, without losing a message. The mailbox exceeds one page of a DynamoDB scan.
func TestMigrate(t *testing.T) {
	t.Parallel()
	const letters = 24
	binary := filepath.Join(binaries, "blindpost")
	first := &front{t: t, Relay: rig.Binary(t, binary)}
	aws := open(t, plan{stack: localaws.Options{SweepEvery: time.Hour}})
	h, agent := first.householdWith("", skald.PlatformAndroid) // without a push token, no push is pending during a migration
	for n := 1; n < letters; n++ {
		l := h.letter(n)
		l.GetMessage().Ciphertext = append(l.GetMessage().Ciphertext, make([]byte, 60<<10)...)
		agent.send(l)
	}
	agent.barrier()
	out := []string{"migrate", "--data-dir", first.Dir, "--to-table", aws.Table}
	first.Crash()
	aws.operate(1, "did not shut down cleanly", out...)
	first.Restart(t)
	first.Stop(t)
	back := []string{"migrate", "--data-dir", rig.DataDir(t), "--from-table", aws.Table}
	aws.operate(1, "the source is empty", back...)
	aws.operate(0, "copying", out...)
	aws.operate(0, "Copied 0 items", out...)
	aws.operate(0, "The settings were not copied", out...)
	aws.admin(" 0 faults", "check")

	h.f = aws
	agent = h.dialAgent()
	agent.send(h.letter(letters))
	agent.barrier()
	aws.operate(1, "the target has data of its own", out...)

	aws.Crash() // the table still names the agent's connection
	aws.Lambda.Close()
	aws.operate(0, "copying", back...)
	h.f = &front{t: t, Relay: rig.Binary(t, binary, back[1:3]...)}
	h.dialPhone().wantLetters(1, letters, false)
}
