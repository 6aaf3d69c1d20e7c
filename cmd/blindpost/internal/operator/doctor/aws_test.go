//go:build !noaws

package doctor

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/proto"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/stack"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// deployed is a mock of an AWS deployment. It returns fixed findings, but its addresses lead to servers that the test
// runs.
type deployed struct {
	lacks []string // resources

	findings     []stack.Finding
	addresses    []string // Url, and BinaryUrl if there is one
	api          string   // ApiUrl, if it differs from Url
	http         string
	binary       string
	app          string
	targets      map[string]string // further outputs
	hostedZone   bool
	chosen       chosenSettings
	failingReads int // of the settings
	brake        brake.State
	brakeErr     error
	admitErr     func(id string) error // what Admit returns after it has written the admission
	onExamine    func()                // runs at the start of each attempt
	sweeper      sweeperFacts
	ignoredRules []string
	admin        *admin.Admin // nil if the credentials may not write
}

func (d *deployed) Brake(context.Context) (brake.State, error) { return d.brake, d.brakeErr }

func (d *deployed) readSweeper(context.Context) sweeperFacts { return d.sweeper }

func (d *deployed) ignoredQuotaRules(context.Context) ([]string, error) { return d.ignoredRules, nil }

func (d *deployed) Admit(ctx context.Context, id, label string) error {
	if d.admin == nil {
		return errors.New("failed to write an admission: AccessDeniedException")
	}
	_, err := d.admin.Admit(ctx, admin.Request{ID: id, Label: label})
	if err == nil && d.admitErr != nil {
		return d.admitErr(id)
	}
	return err
}

func (d *deployed) Forget(ctx context.Context, id string) error {
	if d.binary != "" && d.hasConnections(ctx, id) {
		return errors.New("failed to close a connection: AccessDeniedException: secretsmanager:GetSecretValue")
	}
	_, err := d.admin.Forget(ctx, admin.Request{ID: id})
	return err
}

func (d *deployed) Examine(_ context.Context, _ time.Duration, report func(stack.Finding)) bool {
	if d.onExamine != nil {
		d.onExamine()
	}
	for _, f := range d.findings {
		report(f)
	}
	return !slices.ContainsFunc(d.findings, func(f stack.Finding) bool { return f.Status == stack.Failed })
}

func (d *deployed) Addresses() []string { return d.addresses }

func (d *deployed) chosenSettings(context.Context) (chosenSettings, error) {
	if d.failingReads > 0 {
		d.failingReads--
		return nil, fmt.Errorf("failed to read the settings: %w", context.DeadlineExceeded)
	}
	return d.chosen, nil
}

func (d *deployed) hasConnections(ctx context.Context, id string) bool {
	group, err := d.admin.Show(ctx, admin.Request{ID: id})
	return err == nil && group.Connections > 0
}

func (d *deployed) Resource(name string) string {
	if strings.HasSuffix(name, "Record") && !d.hostedZone || slices.Contains(d.lacks, name) {
		return ""
	}
	return "Blindpost-" + name + "-1A2B"
}

func (d *deployed) Output(name string) string {
	if len(d.addresses) == 0 {
		return ""
	}
	url := d.addresses[0]
	outputs := map[string]string{"Url": url, "ApiUrl": cmp.Or(d.api, url), "HttpUrl": d.http, "BinaryUrl": d.binary, "AppUrl": d.app}
	return cmp.Or(outputs[name], d.targets[name])
}

// consultAWS asks the doctor about a deployment.
func consultAWS(t *testing.T, d *deployed, err error, args ...string) *diagnosis {
	t.Helper()
	real := openDeployment
	t.Cleanup(func() { openDeployment = real })
	openDeployment = func(_ context.Context, _ cli.Env, s doctorSettings) (deployment, error) {
		if s.aws != "Relay" {
			t.Errorf("doctor opened the stack %q, want Relay", s.aws)
		}
		return d, err
	}
	return consult(t.Context(), t, append([]string{"--aws", "Relay"}, args...)...)
}

// outcomes are the checks by their outcome, in order.
func (d *diagnosis) outcomes(s checkStatus) string {
	var names []string
	for _, c := range d.Checks {
		if c.Status == s {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

// outside lists the checks that the doctor runs against each address before those of delivery.
const outside = "address, name, TCP, TLS, HTTP, clock, WebSocket, challenge, authentication, round trip, silence, "

func TestDoctorOfADeployment(t *testing.T) {
	a := newTestAuthority(t)
	r := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS = a.good() })
	status := http.StatusUnauthorized
	endpoints := httptest.NewServer(apigwtest.EdgeEndpoints(apigwtest.RouteEndpoints(
		http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }),
	)))
	defer endpoints.Close()
	well := &deployed{
		findings:  []stack.Finding{{Name: "stack", Status: stack.OK, Detail: "UPDATE_COMPLETE"}, {Name: "alarms", Status: stack.Skipped, Detail: "there are none"}},
		addresses: []string{"wss://" + r.addr}, http: endpoints.URL,
	}
	d := consultAWS(t, well, nil, "--ca", a.file)
	if got := d.outcomes(checkOK); d.Relay != "Relay" || !d.OK || got != "stack, "+outside+"pairing, stored, live, revocation, reachability, burst, HTTP endpoints" {
		t.Errorf("doctor --aws printed %s\nand passed %s, want all checks to pass", d.out, got)
	}
	if !strings.Contains(r.log.String(), "namespace created") {
		t.Error("nobody has authenticated")
	}
	r.wantNothingKept(t)

	// Without authentication delivery cannot be checked.
	if d = consultAWS(t, well, nil, "--ca", a.file, "--no-auth"); !strings.HasSuffix(d.outcomes(checkSkipped), "pairing, stored, live, revocation, reachability, burst, Agentknock") {
		t.Errorf("doctor --no-auth printed %s\nand skipped %s, want the delivery checks skipped", d.out, d.outcomes(checkSkipped))
	}

	// CloudFront that does not reach its origin, and an HTTP API without the route.
	for _, status = range []int{http.StatusBadGateway, http.StatusNotFound} {
		if d = consultAWS(t, well, nil, "--ca", a.file, "--no-auth"); d.OK || d.outcomes(checkFailed) != "HTTP endpoints" {
			t.Errorf("doctor --aws printed %s\nand failed %s, want only HTTP endpoints to fail", d.out, d.outcomes(checkFailed))
		}
	}
}

// A failed finding about the account fails the run, but does not stop the checks of the relay itself.
func TestDoctorOfADeploymentThatIsIll(t *testing.T) {
	a := newTestAuthority(t)
	full := startDoctorRelay(t, func(c *standalone.Config) { c.Transport.TLS, c.Limits.Relay.MailboxCap = a.good(), storedMessages-1 })
	d := consultAWS(t, &deployed{
		findings:  []stack.Finding{{Name: "dead letters", Status: stack.Failed, Detail: "3", Advice: "Read the log."}},
		addresses: []string{"wss://" + full.addr},
	}, nil, "--ca", a.file)
	if got := d.outcomes(checkFailed); d.OK || got != "dead letters, stored" || d.outcomes(checkSkipped) != "sweeper, brake, live, revocation, reachability, burst" {
		t.Errorf("doctor --aws printed %s\nand failed %s, want dead letters and stored to fail", d.out, got)
	}
	if !strings.Contains(d.out, "message 3 of 3 was not accepted") || !strings.Contains(d.out, "queue_full") {
		t.Errorf("the relay's reason is missing:\n%s", d.out)
	}
}

func TestDoctorWithoutAnAccount(t *testing.T) {
	var said strings.Builder
	real := openDeployment
	t.Cleanup(func() { openDeployment = real })
	openDeployment = func(context.Context, cli.Env, doctorSettings) (deployment, error) {
		return nil, errors.New("no AWS region is set")
	}
	e := cli.Env{Stdout: &strings.Builder{}, Stderr: &said}
	if status := Run(t.Context(), e, []string{"--aws", "Relay"}); status != 1 || !strings.Contains(said.String(), "no AWS region is set") {
		t.Errorf("doctor without a region exited with %d and %q, want 1 and an error about the region", status, said.String())
	}
	for _, args := range [][]string{{"--aws", "Relay", "--relay", "x"}, {"--aws", "Relay", "--config", "x"}} {
		if status := Run(t.Context(), e, args); status == 0 {
			t.Errorf("doctor %v succeeded, want a failure", args)
		}
	}
}

// When its integration fails, API Gateway sends an error of its own or nothing at all. In the second case the relay's
// time for the challenge may end before ours.
func TestFramesDoNotReachTheQueue(t *testing.T) {
	timeout, _ := proto.Marshal(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "challenge_timeout"}}})
	for _, answer := range []string{"", base64.StdEncoding.EncodeToString(timeout), `{"message":"Internal server error","connectionId":"a=","requestId":"b="}`} {
		a := newTestAuthority(t)
		address := startScript(t, a, func(s *script) {
			s.sayText(challengeFrame(32))
			if _, ok := s.hear(true); ok && answer != "" {
				s.sayBytes(ws.OpText, []byte(answer))
			}
			s.deaf()
		})
		d := consultAWS(t, &deployed{addresses: []string{"wss://" + address}}, nil, "--ca", a.file, "--timeout", "3s")
		for _, want := range []string{"$default", "does not poll", "Blindpost-FrameRole-1A2B", "access-log=true", "Blindpost-AccessLog-1A2B"} {
			if d.outcomes(checkFailed) != "authentication" || !strings.Contains(d.out, want) || strings.Contains(d.out, "disk") {
				t.Errorf("after %q the advice lacks %s:\n%s", answer, want, d.out)
			}
		}
	}
}

func TestAdviceWithoutTheAccessLogSaysHowToTurnItOn(t *testing.T) {
	a := newTestAuthority(t)
	address := startScript(t, a, func(s *script) {
		s.sayText(challengeFrame(32))
		s.hear(true)
		s.sayBytes(ws.OpText, []byte(`{"message":"Internal server error"}`))
		s.deaf()
	})
	d := consultAWS(t, &deployed{addresses: []string{"wss://" + address}, lacks: []string{"AccessLog", "FrameRole"}}, nil, "--ca", a.file, "--timeout", "3s")
	for _, want := range []string{"access-log=true", "blindpost:access-log", "functions/disconnect"} {
		if !strings.Contains(d.out, want) {
			t.Errorf("the advice lacks %s:\n%s", want, d.out)
		}
	}
}

// While Lambda does not poll the queue or is throttled, the challenge never comes, and no log has a line.
func TestStalledQueueIsCounted(t *testing.T) {
	a := newTestAuthority(t)
	d := consultAWS(t, &deployed{
		addresses: []string{"wss://" + startScript(t, a, (*script).deaf)},
		findings:  []stack.Finding{{Name: "queues", Status: stack.OK, Waiting: 12, InFlight: 3}},
	}, nil, "--ca", a.file, "--timeout", "3s")
	for _, want := range []string{"12 frames and jobs waiting, and 3 in flight", "does not poll the queue or throttles the function"} {
		if d.outcomes(checkFailed) != "challenge" || strings.Count(d.out, want) != 1 {
			t.Errorf("doctor --aws printed %s\nwant the challenge to fail, with %q", d.out, want)
		}
	}
}

func TestDoctorKeepsItsStatus(t *testing.T) {
	s := newClosedStack(t)
	s.brake = brake.State{On: true, Allowance: 1, Denial: "AccessDeniedException"}
	if d := consultAWS(t, &s.deployed, nil, "--ca", s.ca); !d.OK || d.outcomes(checkWarning) != "brake" {
		t.Errorf("doctor --aws printed %s\nwant only a warning of a brake that cannot close the relay", d.out)
	}
	s.findings = []stack.Finding{{Name: "stack", Status: stack.Failed, Past: true}}
	if d := consultAWS(t, &s.deployed, nil, "--ca", s.ca); d.OK || d.outcomes(checkFailed) != "stack" {
		t.Errorf("doctor --aws printed %s\nwant an update that has rolled back to fail", d.out)
	}
}
