//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/stack"
	"blindpost/shared/lambda/brake"
)

// runDoctorAWS checks a deployment.
func runDoctorAWS(ctx context.Context, e cli.Env, s doctorSettings) int {
	d, err := openDeployment(ctx, e, s)
	if err != nil {
		return cli.Fail(e, "doctor", err)
	}
	r := report{env: e, json: s.json, relay: s.aws, allWell: relayIsWell}
	x := &examination{
		settings: s, deployment: d, each: r.begin("the stack " + s.aws),
		admit: admitNobody, look: net.DefaultResolver.LookupHost, connections: &connectionLog{now: time.Now},
	}
	checks := x.inspect(ctx)
	checks = append(checks, x.use(ctx)...)
	return r.end(checks, !slices.ContainsFunc(checks, func(c check) bool { return c.Status == checkFailed }))
}

func admitNobody(context.Context, string) (remove func(), err error) {
	return func() {}, errors.New("only `blindpost aws verify` admits one")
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
	// admit admits a throwaway identity. remove is never nil.
	admit       func(ctx context.Context, id string) (remove func(), err error)
	look        func(ctx context.Context, host string) ([]string, error)
	connections *connectionLog

	braked    bool // the spending brake is engaged
	appClosed bool // it is engaged for the web app alone
	// queues is the finding of that name, which counts the waiting frames.
	queues stack.Finding
}

// inspect looks at the stack through the account.
func (x *examination) inspect(ctx context.Context) []check {
	var checks []check
	note := func(c check) {
		checks = append(checks, c)
		x.each(c)
	}
	x.deployment.Examine(ctx, x.settings.timeout, func(f stack.Finding) {
		status := map[stack.Status]checkStatus{stack.OK: checkOK, stack.Failed: checkFailed, stack.Skipped: checkSkipped}[f.Status]
		c := check{Name: f.Name, Status: status, Detail: terminal.SanitizeLine(f.Detail), Advice: f.Advice}
		if f.Denied {
			c.cause = errDenied
		}
		if f.Past {
			c.cause = errPastFailure
		}
		if f.Unconfirmed {
			c.cause = errUnconfirmed
		}
		if f.Temporary {
			c.cause = errTemporary
		}
		if f.Name == "queues" {
			x.queues = f
		}
		note(c)
	})
	sweeper := x.checkSweeper(ctx)
	sweeper.Name = "sweeper"
	note(sweeper)
	ofBrake := x.checkBrake(ctx)
	sweeperIsDead := sweeper.Status == checkFailed && !errors.Is(sweeper.cause, errSweepsFail)
	if ofBrake.Status == checkOK && sweeperIsDead {
		ofBrake = skipped("it is on, but cannot engage without the sweeper")
	}
	ofBrake.Name = checkNameBrake
	note(ofBrake)
	if ofRules, applies := x.checkQuotaRules(ctx); applies {
		ofRules.Name = checkNameQuotaRules
		note(ofRules)
	}
	return checks
}

const checkNameBrake = "brake"

// Causes of checks that have failed although nothing is known to be wrong with the stack.
var (
	errDenied      = errors.New("the AWS credentials lack read permission")
	errBrakeAtWork = errors.New("the spending brake is engaged")
	errPastFailure = errors.New("a frame, a job or an update failed earlier")
	errUnconfirmed = errors.New("the mail of a new subscription is not confirmed yet")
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
	state, err := x.deployment.Brake(ctx)
	closed := state.Engaged || state.AppClosed
	switch {
	case err != nil:
		return unread(err, "The brake's state needs dynamodb:GetItem.")
	case closed && (!state.On || !state.Exceeds(state.Allowance)):
		return failed("The sweeper releases it within a minute.", "it is still engaged, although its settings have changed")
	case state.Engaged:
		x.braked = true
		return engaged(state, "It blocks your own computers and phones too. `blindpost aws release` lifts it.")
	case state.AppClosed:
		x.appClosed = true
		return engaged(state, "`blindpost aws release` lifts it.")
	case state.Failure != "":
		return failed("Read the log of functions/sweeper.", "%s", terminal.SanitizeLine(state.String()))
	case !state.On:
		return skipped("it is off; the setting brake limits what a flood can cost")
	case state.Denial != "":
		return check{Status: checkWarning, Detail: terminal.SanitizeLine(state.String()), Advice: BrakePermissionAdvice}
	}
	return passed("%s", state)
}

// BrakePermissionAdvice is for a spending brake that cannot change the throttles.
const BrakePermissionAdvice = "To set a throttle, the sweeper's role needs apigateway:GET and apigateway:PATCH on the stack's stages. " +
	"A permissions boundary or a service control policy must allow both. The sweeper tries again every minute."

func engaged(state brake.State, advice string) check {
	if state.ThrottleFailed() {
		advice = BrakePermissionAdvice + " `blindpost aws release` lifts the brake."
	}
	return failed(advice, "%s", terminal.SanitizeLine(state.String())).because(errBrakeAtWork)
}

// unread is the check of a part whose state cannot be read. It is no failure, because the caller's
// credentials may lack the permission although the relay works.
func unread(err error, ifDenied string) check {
	c := check{Status: checkWarning, Detail: terminal.SanitizeLine(err.Error()), cause: errUnknown}
	if stack.IsDenied(err) {
		c.Advice = ifDenied
	}
	return c.retriedAfter(err)
}

// use runs each probe once, and returns their checks.
func (x *examination) use(ctx context.Context) []check {
	if x.braked {
		c := check{Name: checkNameAddress, Status: checkSkipped, Detail: "the spending brake is engaged"}
		x.each(c)
		return []check{c}
	}
	var checks []check
	outcomes := map[*probe]outcome{}
	for _, p := range makePlan(ctx, x.deployment, x.settings, nil).probes {
		outcomes[p] = x.runProbe(ctx, p, outcomes)
		checks = append(checks, outcomes[p].checks...)
	}
	return checks
}
