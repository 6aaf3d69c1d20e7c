//go:build sam

package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/harness"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/conformance"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	"blindpost/shared/settings/secret"
)

// TestSAM runs the Lambda functions of the synthesized template in AWS SAM's containers. SAM has no WebSockets, so
// `blindpost serve --lambda` (the "front") holds the connections. `make test-sam` builds what this needs.
func TestSAM(t *testing.T) {
	t.Run("MakeNamesATakenPort", testMakeNamesATakenPort)
	t.Run("OpenNamesATakenPort", testOpenNamesATakenPort)
	t.Run("Logs", testLogs)
	t.Run("WithEmulators", func(t *testing.T) {
		s := openSAM(t)
		// This comes first, because its synthesis must not disturb the functions that the others use.
		t.Run("Manual", func(t *testing.T) {
			shell(t, plainSynth+" && sam validate --lint")
			if runtime.GOARCH != "arm64" {
				wantOutput(t, localaws.SAMPlainInvoke+" 2>&1", "run `sam build`")
			}
			shell(t, "sam build")
			wantAccepted(t, "AWS_ACCESS_KEY_ID=another AWS_DEFAULT_REGION=us-east-1 "+localaws.SAMPlainInvoke)
		})
		t.Run("Control", testControl)
		t.Run("StartAPI", testStartAPI)
		t.Run("Edit", testEdit)
		t.Run("TableInMinistackWithoutLambda", func(t *testing.T) {
			wantPage(t, os.Getenv("BLINDPOST_DYNAMO_ENDPOINT")+"/2015-03-31/functions", "Unsupported service: lambda")
		})
		t.Run("Doctor", func(t *testing.T) { s.doctor(t, s.front(t)) })
		t.Run("Demo", func(t *testing.T) { s.demo(t, s.front(t)) })
		t.Run("DemoIngress", func(t *testing.T) { s.demo(t, s.front(t, "--lambda-ingress", s.IngressURL)) })
		t.Run("Conformance", func(t *testing.T) { conformance.Run(t, s.target) })
		// By now the relay has closed the connection of the first sample event, and must accept its id again.
		t.Run("InvokeAgain", func(t *testing.T) {
			shell(t, hostSynth) // it must replace the edited program, and need no build
			wantAccepted(t, localaws.SAMInvoke)
		})
	})
	t.Run("WithoutEmulators", func(t *testing.T) {
		for _, command := range []string{
			localaws.SAMPlainInvoke, // with the addresses of those that have stopped
			"rm cdk.out/sam-env.json && " + hostSynth + " && " + localaws.SAMPlainInvoke,
			"sam build >&2 && " + localaws.SAMPlainInvoke + " --template .aws-sam/build/template.yaml",
		} {
			wantOutput(t, command, "`make try-sam`")
		}
	})
}

// testControl admits the sample's id through Control, and finds it through Reader. Both run what `sam build` makes of the
// sweeper.
func testControl(t *testing.T) {
	shell(t, plainSynth+" -c blindpost:control=true && sam build")
	invoke := func(function, sample string) string {
		return "sam local invoke " + function + " --event functions/sweeper/testdata/control-" + sample + ".json" + localImage
	}
	wantOutput(t, invoke("Control", "admit"), `"label": "pro"`)
	wantOutput(t, invoke("Reader", "list"), `"label": "pro"`)
	wantOutput(t, invoke("Reader", "admit"), `"invalid"`)
}

// testStartAPI fetches the web app from `sam local start-api`.
func testStartAPI(t *testing.T) {
	address := port.Reserve(t)
	_, number, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	cmd := shellCommand(t, "exec sam local start-api --port "+number+localImage)
	sam := harness.StartMerged(t, cmd)
	sam.Patience = 5 * time.Minute
	defer func() {
		sam.Signal(syscall.SIGTERM) // it removes its containers
		sam.Wait()
	}()
	sam.Shows("Running on http://" + address)
	wantPage(t, "http://"+address+"/app/", "<title>")
}

func wantPage(t *testing.T, url, want string) {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(body), want) {
		t.Errorf("GET %s = %s %.200q (%v), want %q in it", url, response.Status, body, err, want)
	}
}

// testEdit changes the handler of Connect, and leaves that build in place while the running functions are tested.
func testEdit(t *testing.T) {
	const checksums = "cksum cdk.out/*.template.json cdk.out/asset.*/bootstrap cdk.out/sam-running/*/bootstrap cdk.out/blindpost.*/bin/functions/*/bootstrap"
	before := shell(t, checksums)
	wantOutput(t, "! "+editConnect(t, "return )")+" sam build 2>&1", "syntax error")
	shell(t, editConnect(t, `return "the edit runs", nil`)+" sam build Connect")
	wantOutput(t, localaws.SAMPlainInvoke, "the edit runs")
	if after := shell(t, checksums); after != before {
		t.Errorf("after sam build, the deployed and the running code are\n%swant them unchanged:\n%s", after, before)
	}
}

// editConnect returns a shell assignment with which the compiler sees a statement at the start of Connect's handler.
// It uses an overlay, so that an interrupted test leaves the source as it was.
func editConnect(t *testing.T, statement string) string {
	const handler = "shared/lambda/wiring/connect.go"
	const signature = "(any, error) {\n"
	source, err := os.ReadFile(filepath.Join(repository, handler))
	if err != nil {
		t.Fatal(err)
	}
	edited := filepath.Join(t.TempDir(), "connect.go")
	overlay := edited + ".json"
	if err := errors.Join(
		os.WriteFile(edited, []byte(strings.Replace(string(source), signature, signature+statement+"\n", 1)), 0o600),
		os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, handler, edited), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return `GOFLAGS="$GOFLAGS -overlay=` + overlay + `"`
}

func wantOutput(t *testing.T, command, want string) {
	t.Helper()
	if out := shell(t, command); !strings.Contains(out, want) {
		t.Errorf("%s prints %q, want %q in it", command, out, want)
	}
}

const repository = "../../../../.."

// samStack is the stack that all subtests share, because SAM takes long to start.
type samStack struct {
	*localaws.Stack
	binary string
	args   []string // of a front
	log    *transcript.Log
}

var samLimits = conformance.Settings{MessagesPerMinute: 1_000_000, ConnectionsPerIP: 1_000_000}

func openSAM(t *testing.T) *samStack {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := filepath.Abs(repository)
	must(err)
	s := &samStack{binary: filepath.Join(root, "bin", "blindpost"), log: &transcript.Log{}}
	t.Cleanup(func() {
		must(os.WriteFile(filepath.Join(root, "bin", "sam.log"), s.log.Bytes(), 0o600))
		t.Log("the log of SAM, the functions and the front is in bin/sam.log")
	})
	address := port.Reserve(t)
	sam, err := localaws.NewSAM(root, address)
	must(err)
	_, free, err := net.SplitHostPort(port.Reserve(t))
	must(err)
	callback := net.JoinHostPort(sam.Host, free)
	secretFile := filepath.Join(t.TempDir(), "callback-secret")
	_, err = secret.EnsureFile(secretFile)
	must(err)
	dynamo, err := localaws.StartDynamo(root)
	must(err)
	t.Cleanup(dynamo.Close)
	s.Stack, err = localaws.Open(localaws.Options{
		SAM: sam, Dynamo: dynamo, Fronts: "http://" + callback, SecretFile: secretFile, Log: s.log, Env: samLimits.Environment(),
	})
	must(err)
	t.Cleanup(s.Close)
	s.args = []string{"--lambda", "http://" + address, "--callback-listen", callback, "--callback-url", "http://" + callback, "--callback-secret-file", secretFile}
	return s
}

// front starts a front that runs until t ends. All fronts share one callback address, so only one can run at a time.
func (s *samStack) front(t *testing.T, args ...string) *rig.Relay {
	cert := rig.NewCertificate(t)
	r := &rig.Relay{Address: port.Reserve(t), Roots: cert.Roots, Dir: t.TempDir(), Log: s.log}
	r.Run(t, &rig.Process{Binary: s.binary, Args: rig.Serve(r.Address, r.Dir, cert, append(args, s.args...)...)})
	return r
}

func (s *samStack) doctor(t *testing.T, front *rig.Relay) {
	out, err := exec.Command(s.binary, "doctor", "--relay", "wss://"+front.Address+"/v1/ws", "--insecure", "--silence", "0").CombinedOutput()
	t.Logf("\n%s", out)
	if err != nil {
		t.Error(err)
	}
}

// plainSynth has no keys, with which the CDK's command would ask AWS for their account.
const plainSynth = `AWS_ACCESS_KEY_ID= AWS_SECRET_ACCESS_KEY= cdk synth --quiet --no-notices`

// hostSynth compiles the functions for this machine.
const hostSynth = plainSynth + ` -c blindpost:architecture="$(uname -m | sed s/aarch64/arm64/)"`

// localImage has SAM use the image of .ci/sam in place of AWS's, so that nothing is downloaded.
const localImage = " --invoke-image blindpost-lambda --skip-pull-image"

// shellCommand prepares a command in the repository's root, with the tools of .ci/sam and dummy keys.
func shellCommand(t *testing.T, command string) *exec.Cmd {
	const tools = `PATH=$PWD/.tools/infra/venv/bin:$PWD/.tools/cdk/node_modules/.bin:$PATH; `
	command = strings.ReplaceAll(command, localaws.SAMPlainInvoke, localaws.SAMPlainInvoke+localImage)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", tools+command)
	cmd.Dir = repository
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "BLINDPOST_") })
	cmd.Env = append(cmd.Env, "SAM_CLI_TELEMETRY=0", "CDK_DISABLE_CLI_TELEMETRY=true", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=local", "AWS_SECRET_ACCESS_KEY=local", "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull)
	return cmd
}

// shell runs a [shellCommand], and returns its output.
func shell(t *testing.T, command string) string {
	t.Helper()
	cmd := shellCommand(t, command)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

// wantAccepted runs a command that sends functions/connect an upgrade, which it can accept only with the table and the queue.
func wantAccepted(t *testing.T, command string) {
	out := shell(t, command)
	var answer struct{ StatusCode int }
	if json.Unmarshal([]byte(out), &answer) != nil || answer.StatusCode != http.StatusOK {
		t.Errorf("the function answers %q, want status 200", out)
	}
}

// demo runs `blindpost demo`. In place of a database file, it searches every request that the
// functions have sent to the table.
func (s *samStack) demo(t *testing.T, front *rig.Relay) {
	settings := defaultDemo()
	settings.stepTimeout = time.Minute
	settings.redelivers = true
	settings.start = func(dir string, _ demoSettings, _ func(string)) (*demoRelay, error) {
		requests, err := os.Create(filepath.Join(dir, "table"))
		if err != nil {
			return nil, err
		}
		s.FailTable(func(_ string, request []byte) localaws.TableFault {
			_, _ = requests.Write(request) // the demo notices if the file lacks what it must have
			return localaws.TableSound
		})
		ended := make(chan struct{})
		r := &demoRelay{
			dir: dir, addr: front.Address, roots: front.Roots, log: &demoLog{},
			pushes: &mockFCM{http: &http.Server{ReadHeaderTimeout: time.Second}, changed: make(chan struct{})},
		}
		var copying sync.WaitGroup
		copying.Go(func() { s.copyPushes(r.pushes, ended) })
		r.end = func(context.Context) error {
			close(ended)
			copying.Wait()
			s.FailTable(nil)
			_, _ = r.log.Write(s.log.Bytes())
			return requests.Close()
		}
		return r, nil
	}
	if status := playDemo(t.Context(), cli.Env{Stdout: t.Output(), Stderr: t.Output()}, settings); status != 0 {
		t.Errorf("the demo ended with %d, want 0", status)
	}
}

// copyPushes shows the demo what SNS gets from now on.
func (s *samStack) copyPushes(to *mockFCM, end <-chan struct{}) {
	for seen, ended := len(s.Pushes()), false; !ended; {
		select {
		case <-end:
			ended = true
		case <-time.After(50 * time.Millisecond):
		}
		for _, p := range s.Pushes()[seen:] {
			to.keep(demoPush{to: p.Token, body: p.Payload})
			seen++
		}
	}
}

func (s *samStack) target(t *testing.T, o conformance.Settings) conformance.Target {
	if o != samLimits {
		t.Fatalf("the functions run with %+v, not with %+v", samLimits, o)
	}
	front := s.front(t)
	c := conformance.Target{
		URL: "wss://" + front.Address + "/v1/ws", TLS: front.TLS(), Log: s.log.Bytes, Restart: front.Restart, Kill: front.Kill,
		Pings: true, CloseCodes: true, OwnAddresses: true, RepeatsPresence: true, MaxIdle: 20,
		Lacks: []string{conformance.NoPipeScenario}, Skip: map[string]string{},
		Pushes: func() (out []conformance.Push) {
			for _, p := range s.Pushes() {
				out = append(out, conformance.Push(p))
			}
			return out
		},
	}
	for _, name := range conformance.WithOwnRelay() {
		c.Skip[name] = "each needs a SAM of its own"
	}
	for _, name := range []string{
		"Property2_OrderWhileTheAgentReconnects", "Property2_OrderWhileAPhoneReconnects", "Property3_CapIsExact",
		"Property4_ReplacementIsNoNews", "Property4_RaceOfConnections", "Property4_QuickReconnects",
		"Property5_RevokedIsSilent", "Property6_TokenOpensOnce",
		"Hostile_StalledReaderBlocksNoOther", "Hostile_GarbageDoesNotDisturbOthers", "Hostile_HangUpWhileSending",
		"Hostile_SilentNetworkLosesNothing", "FieldNotes_OrderOnConnect", "FieldNotes_OrderOnConnectOfTheAgent",
		"Section6_2_OrderOfOneSender", "Section6_4_LiveIgnoresAFullQueue", "Section10_QueueFull",
	} {
		c.Skip[name] = "they are races or floods, and SAM runs one call at a time"
	}
	return c
}
