//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/awsstack"
	"blindpost/shared/client/skald"
	"blindpost/shared/client/stack"
)

// runDoctorAWS checks a deployment.
func runDoctorAWS(ctx context.Context, e cli.Env, s doctorSettings) int {
	d, err := openDeployment(ctx, e, s)
	if err != nil {
		return cli.Fail(e, "doctor", err)
	}
	r := report{env: e, json: s.json, relay: s.aws, allWell: relayIsWell}
	x := &examination{settings: s, deployment: d, each: r.begin("the stack " + s.aws)}
	x.inspect(ctx)
	if err := x.use(ctx); err != nil {
		return cli.Fail(e, "doctor", err)
	}
	return r.end(x.checks, !slices.ContainsFunc(x.checks, func(c check) bool { return c.Status == checkFailed }))
}

// openDeployment is replaced by tests: they have no account.
var openDeployment = func(ctx context.Context, e cli.Env, s doctorSettings) (deployment, error) {
	account, err := awsstack.SignIn(ctx, awsstack.Login{Region: s.region, Profile: s.profile, MFACode: awsstack.Prompt(e.Stdin, e.Stderr)})
	if err != nil {
		return nil, err
	}
	return OpenStack(account, s.aws), nil
}

// examination is one run of all checks on a stack.
type examination struct {
	settings   doctorSettings
	deployment deployment
	each       func(check)
	admitted   *skald.Identity // nil unless the caller has admitted an agent

	checks     []check
	braked     bool // the spending brake is engaged
	appClosed  bool // it is engaged for the web app alone
	framesLost bool // the queue is read, but frames sent to API Gateway get no answer
}

func (x *examination) note(c check) {
	x.checks = append(x.checks, c)
	x.each(c)
}

// inspect looks at the stack through the account.
func (x *examination) inspect(ctx context.Context) {
	x.deployment.Examine(ctx, x.settings.timeout, func(f stack.Finding) {
		status := map[stack.Status]checkStatus{stack.OK: checkOK, stack.Failed: checkFailed, stack.Skipped: checkSkipped}[f.Status]
		c := check{Name: f.Name, Status: status, Detail: terminal.SanitizeLine(f.Detail), Advice: f.Advice}
		if f.Denied {
			c.cause = errDenied
		}
		if f.Past {
			c.cause = errPastFailure
		}
		x.note(c)
	})
	sweeper := x.checkSweeper(ctx)
	sweeper.Name = "sweeper"
	x.note(sweeper)
	brake := x.checkBrake(ctx)
	sweeperIsDead := sweeper.Status == checkFailed && !errors.Is(sweeper.cause, errSweepsFail)
	if brake.Status == checkOK && sweeperIsDead {
		brake = skipped("it is on, but cannot engage without the sweeper")
	}
	brake.Name = "brake"
	x.note(brake)
}

// Causes of checks that have failed although nothing is known to be wrong with the stack.
var (
	errDenied      = errors.New("the AWS credentials lack read permission")
	errBrakeAtWork = errors.New("the spending brake is engaged")
	errPastFailure = errors.New("a frame or a job failed earlier")
)

// checkSweeper checks the sweeper, the scheduled Lambda function that fires alarms and operates the spending brake.
func (x *examination) checkSweeper(ctx context.Context) check {
	if len(x.deployment.Addresses()) == 0 || x.deployment.Resource("Schedule") == "" {
		return skipped(becauseOfAbove)
	}
	ctx, cancel := context.WithTimeout(ctx, x.settings.timeout)
	defer cancel()
	return x.deployment.readSweeper(ctx).check()
}

// checkBrake checks the spending brake, which throttles the APIs once the stack's usage has exceeded its allowance.
func (x *examination) checkBrake(ctx context.Context) check {
	if len(x.deployment.Addresses()) == 0 {
		return skipped(becauseOfAbove)
	}
	ctx, cancel := context.WithTimeout(ctx, x.settings.timeout)
	defer cancel()
	brake, err := x.deployment.Brake(ctx)
	closed := brake.Engaged || brake.AppClosed
	switch {
	case stack.IsDenied(err): // no failure, because credentials that sufficed for earlier releases may not read the table
		return check{Status: checkWarning, Detail: terminal.SanitizeLine(err.Error()), Advice: "The brake's state needs dynamodb:GetItem."}
	case err != nil:
		return check{Status: checkWarning, Detail: terminal.SanitizeLine(err.Error())}
	case closed && (!brake.On || !brake.Exceeds(brake.Allowance)):
		return failed("The sweeper releases it within a minute.", "it is still engaged, although its settings have changed")
	case brake.Engaged:
		x.braked = true
		return failed("It blocks your own computers and phones too. `blindpost aws release` lifts it.", "%s", brake).because(errBrakeAtWork)
	case brake.AppClosed:
		x.appClosed = true
		return failed("`blindpost aws release` lifts it.", "%s", brake).because(errBrakeAtWork)
	case brake.Failure != "":
		return failed("Read the log of functions/sweeper.", "%s", terminal.SanitizeLine(brake.String()))
	case !brake.On:
		return skipped("it is off; the setting brake limits what a flood can cost")
	}
	return passed("%s", brake)
}

// use fetches the web app, and sends frames through each address of the stack.
func (x *examination) use(ctx context.Context) error {
	d := x.deployment
	if x.braked {
		x.note(check{Name: "address", Status: checkSkipped, Detail: "the brake refuses every request"})
		return nil
	}
	switch u := d.Output("AppUrl"); {
	case u == "":
	case x.appClosed:
		x.note(check{Name: "web app", Status: checkSkipped, Detail: "the brake refuses every request for it"})
	default:
		x.note(checkApp(ctx, x.settings, u))
	}
	for _, address := range d.Addresses() {
		s := x.settings
		s.relay = address
		outside, err := newDoctor(s)
		if err != nil {
			return err
		}
		x.note(check{Name: "address", Status: checkOK, Detail: terminal.SanitizeLine(address)})
		outside.each = x.note
		outside.admitted = x.admitted
		outside.apiGateway = address != d.Output("BinaryUrl")
		outside.frameRole = d.Resource("FrameRole")
		outside.accessLog = d.Resource("AccessLog")
		outside.examine(ctx)
		outside.examineDelivery(ctx)
		x.framesLost = x.framesLost || (outside.apiGateway && outside.found.unanswered)
	}
	if u := d.Output("HttpUrl"); u != "" {
		x.note(checkEndpoints(ctx, x.settings.timeout, u))
	}
	return nil
}

// checkEndpoints checks that Agentknock's HTTP endpoints are reachable. It sends an empty request, and expects a 4xx
// status other than 403.
func checkEndpoints(ctx context.Context, limit time.Duration, u string) (c check) {
	const name = "HTTP endpoints"
	defer func() { c.Name = name }()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	const advice = "Read the log of functions/connect, and look at the origins of the CloudFront distribution."
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u+"/v1/device/claim", http.NoBody)
	if err != nil {
		return failed(advice, "failed to build the request: %s", plainError(err))
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return failed(advice, "%s does not answer: %s", terminal.SanitizeLine(u), plainError(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 4 || resp.StatusCode == http.StatusForbidden {
		return failed(advice, "%s answers %s to an invalid request", terminal.SanitizeLine(u), httpAnswer(resp))
	}
	return passed("%s refuses an invalid request (%d)", terminal.SanitizeLine(u), resp.StatusCode)
}
