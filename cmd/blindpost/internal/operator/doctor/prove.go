//go:build !noaws

package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// Verdict is the outcome of [Prove], the end-to-end verification of a deployed stack.
type Verdict int

// The verdicts.
const (
	Verified   Verdict = iota + 1 // messages were delivered, the app was served, and no check has failed
	Unverified                    // no check has failed, but delivery could not be tried
	Broken                        // a check has failed
)

// Proof is what [Prove] has found.
type Proof struct {
	Verdict Verdict
	Reason  string // of Unverified
	// FramesLost says that the queue is read, but frames that were sent to API Gateway get no answer.
	FramesLost bool
}

const (
	proofWidth = 80
	// proofLabel labels the admission of the throwaway identity, so that an operator recognises one that a killed
	// command left.
	proofLabel = "deployment check"
	retryPause = 5 * time.Second
)

// Prove runs the checks of `doctor --aws --quick` with a throwaway identity that it admits and removes. It repeats them
// until they pass or patience is over, because a new stack's names, roles and event source start late. It prints the
// checks that need attention, but no verdict.
func Prove(ctx context.Context, e cli.Env, s *Stack, patience time.Duration) (Proof, error) {
	p := prover{env: e, deployment: s, settings: doctorSettings{quick: true, timeout: minStepTimeout, proxies: proxySettings(e)}, pause: retryPause}
	return p.prove(ctx, patience)
}

type prover struct {
	env        cli.Env
	deployment deployment
	settings   doctorSettings
	pause      time.Duration // between two attempts
}

// attempt is one examination with its own identity, so that late frames of an earlier one cannot disturb it.
type attempt struct {
	examination
	notAdmitted error
}

func (p prover) prove(ctx context.Context, patience time.Duration) (Proof, error) {
	deadline := time.Now().Add(patience)
	for {
		a, err := p.try(ctx)
		if ctx.Err() != nil {
			return Proof{}, fmt.Errorf("the checks were interrupted: %w", ctx.Err())
		}
		if err != nil {
			return Proof{}, err
		}
		late := slices.IndexFunc(a.checks, mayBeLate)
		left := time.Until(deadline)
		if late < 0 || left <= 0 {
			p.print(a.checks)
			return a.proof(), nil
		}
		p.paragraph(fmt.Sprintf("The check %q has not passed yet. Trying again for %s.", a.checks[late].Name, max(left.Round(time.Second), time.Second)))
		select {
		case <-time.After(min(p.pause, left)):
		case <-ctx.Done():
		}
	}
}

func (p prover) try(ctx context.Context) (*attempt, error) {
	a := &attempt{examination: examination{settings: p.settings, deployment: p.deployment, each: func(check) {}}}
	a.inspect(ctx)
	for i, c := range a.checks {
		// A dead letter stays for days, and the checks that follow show whether the relay works now.
		if errors.Is(c.cause, errPastFailure) {
			a.checks[i].Status = checkWarning
		}
	}
	if a.braked || len(p.deployment.Addresses()) == 0 {
		return a, nil
	}
	agent, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		return nil, err
	}
	namespace := agent.Namespace()
	id := fmt.Sprintf("skald/%x", namespace[:])
	// Ctrl-C must not leave it unknown whether the admission was written.
	admitting, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.settings.timeout)
	a.notAdmitted = p.deployment.Admit(admitting, id, proofLabel)
	cancel()
	if a.notAdmitted == nil { // without it, a relay with open admission can still be verified
		a.admitted = agent
		defer p.remove(ctx, id)
	}
	return a, a.use(ctx)
}

func (p prover) remove(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.settings.timeout)
	defer cancel()
	if err := p.deployment.Forget(ctx, id); err != nil {
		printCheck(p.env.Stdout, check{
			Name: "cleanup", Status: checkWarning, Detail: terminal.SanitizeLine(err.Error()),
			Advice: "Its key is gone, so nobody can use the identity. `blindpost admin --aws STACK forget ID` deletes it.",
		}, proofWidth)
	}
}

// settledChecks fail for reasons that waiting does not change.
var settledChecks = []string{"stack", "outputs", "dead letters", "quota", "alarms", "alarm topic", "clock"}

// mayBeLate reports whether a failed check may still pass once the stack has finished starting.
func mayBeLate(c check) bool {
	return isFault(c) && !slices.Contains(settledChecks, c.Name) && !errors.Is(c.cause, errScheduleStopped)
}

// isFault is false of a check that has failed although nothing is known to be wrong with the stack.
func isFault(c check) bool {
	return c.Status == checkFailed && !errors.Is(c.cause, errDenied) && !errors.Is(c.cause, errBrakeAtWork)
}

func (a *attempt) proof() Proof {
	denied := slices.IndexFunc(a.checks, func(c check) bool { return errors.Is(c.cause, errDenied) })
	switch {
	case slices.ContainsFunc(a.checks, isFault):
		return Proof{Verdict: Broken, FramesLost: a.framesLost}
	case a.braked:
		return Proof{Verdict: Unverified, Reason: "the spending brake is engaged, and refuses every request"}
	case anyBecause(a.checks, errAdmissionClosed) && a.notAdmitted != nil:
		return Proof{Verdict: Unverified, Reason: "admission is closed, and the throwaway identity is not admitted: " + a.notAdmitted.Error()}
	case denied >= 0:
		return Proof{Verdict: Unverified, Reason: fmt.Sprintf("the check %q needs a permission. %s", a.checks[denied].Name, a.checks[denied].Detail)}
	case !slices.ContainsFunc(a.checks, func(c check) bool { return c.Name == "revocation" && c.Status == checkOK }):
		return Proof{Verdict: Unverified, Reason: "the delivery checks have not run"}
	case a.appClosed:
		return Proof{Verdict: Unverified, Reason: "it delivers messages, but the spending brake has closed the web app"}
	}
	return Proof{Verdict: Verified}
}

// print names the checks that have passed, and shows those that need attention.
func (p prover) print(checks []check) {
	var names []string
	for _, c := range checks {
		if c.Status == checkOK && !slices.Contains(names, c.Name) {
			names = append(names, c.Name)
		}
	}
	if names != nil {
		p.paragraph("Passed: " + strings.Join(names, ", ") + ".")
	}
	for _, c := range checks {
		if errors.Is(c.cause, errDenied) {
			c = check{Name: c.Name, Status: checkSkipped, Detail: c.Detail}
		} else if c.Status == checkOK || c.Status == checkSkipped {
			continue
		}
		printCheck(p.env.Stdout, c, proofWidth)
	}
}

func (p prover) paragraph(text string) {
	fmt.Fprintln(p.env.Stdout, strings.Join(terminal.Wrap(escape.Line(text), proofWidth-1), "\n"))
}
