//go:build !noaws

package deploy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/base/backoff"
	"blindpost/shared/settings"
)

// These constants bound the wait for a new logging role to take effect.
const (
	accessLogAttempts = 4
	accessLogPause    = 10 * time.Second
)

// apply creates or updates the stack. API Gateway refuses an access log unless the region's logging role works, and the
// relay does not need that log. So a stack that lacks the log gets it in an update of its own, whose failure undoes nothing else.
func (t *target) apply(ctx context.Context, p *plan, template string) error {
	change := t.update
	if p.creates() {
		change = t.create
	}
	if !settings.AccessLog.Of(p.settings) {
		return change(ctx, template)
	}
	withoutLog, err := awsstack.WithoutAccessLog(template)
	if err != nil {
		return err
	}
	attempts := 1
	if p.setsLoggingRole() {
		attempts = accessLogAttempts
	}
	if p.creates() || !p.found.AccessLog {
		if err := change(ctx, withoutLog); err != nil {
			return err
		}
		t.printf("Turning on the access log.")
	}
	refusal, err := t.updateWithAccessLog(ctx, template, attempts)
	if err != nil || refusal == "" {
		return err
	}
	t.paragraph("\nWarning: AWS refused the access log, so the relay runs without it. Each deployment tries it again.\n  %s", withAdvice(refusal, t.region))
	// Even if nothing else changes, this update ends the state UPDATE_ROLLBACK_COMPLETE, which fails `aws status` and `doctor --aws`.
	return t.update(ctx, withoutLog)
}

// setsLoggingRole reports whether the deployment gives the region a new logging role.
func (p *plan) setsLoggingRole() bool {
	hasOwn := !p.creates() && p.found.SetsLoggingRole()
	return settings.AccessLog.Of(p.settings) && settings.APILoggingRole.Of(p.settings) && !hasOwn
}

// updateWithAccessLog returns AWS's reason if each attempt has failed in a stage and nowhere else. The stack is then rolled back.
func (t *target) updateWithAccessLog(ctx context.Context, template string, attempts int) (refusal string, _ error) {
	for attempt := 1; ; attempt++ {
		err := t.update(ctx, template)
		failed, ok := errors.AsType[*changeError](err)
		if !ok || !failed.onlyInStages() {
			return "", err
		}
		if needsRollback(failed.status) {
			if err := t.rollBackWithoutStage(ctx); err != nil {
				return "", err
			}
		}
		if attempt == attempts {
			return failed.causes[0], nil
		}
		t.printf("API Gateway has not accepted the access log yet. Trying again in %s.", accessLogPause)
		if err := backoff.Sleep(ctx, accessLogPause); err != nil {
			return "", failure("turn on the access log", err)
		}
	}
}

// onlyInStages reports whether only API stages have failed. It looks at the resource types, because
// AWS has many wordings for a refused log. If a stage has failed for another reason, the update
// without the log reports that.
func (e *changeError) onlyInStages() bool {
	return !slices.ContainsFunc(e.causes, func(cause string) bool { return !strings.Contains(cause, "(AWS::ApiGatewayV2::Stage): ") })
}

// rollBackWithoutStage finishes a rollback in which AWS has refused the former access log too. The next update sets the stage.
func (t *target) rollBackWithoutStage(ctx context.Context) error {
	skipping := *t
	skipping.skipStuck = true
	return skipping.rollBack(ctx, &deployed{StackId: &t.name, StackStatus: types.StackStatusUpdateRollbackFailed})
}

// loggingRoleRefusal returns AWS's reason if a change has failed only because of the region's logging role.
func loggingRoleRefusal(err error) string {
	failed, ok := errors.AsType[*changeError](err)
	if !ok {
		return ""
	}
	for _, cause := range failed.causes {
		resource, _, _ := strings.Cut(cause, " ")
		if resource != "ApiAccount" && resource != "ApiLoggingRole" {
			return ""
		}
	}
	return failed.causes[0]
}

// deployWithoutLoggingRole repeats a deployment without the role, which only the access log needs. It does not ask again,
// because it does less than the user has agreed to.
func (t *target) deployWithoutLoggingRole(ctx context.Context, o Options, code functionCode, refusal string) (*deployed, error) {
	t.paragraph("\nWarning: AWS refused the region's logging role, so the deployment starts again without it.\n  %s", withAdvice(refusal, t.region))
	confirm := t.confirm
	t.confirm = nil
	defer func() { t.confirm = confirm }()
	p, err := t.makePlan(ctx, o.with(settings.APILoggingRole, "false"))
	if err != nil {
		return nil, err
	}
	d, err := t.deploy(ctx, p, code)
	if err != nil {
		return nil, err
	}
	t.printf("\nTo try the logging role again later:\n%s", t.command("deploy", "--set", settings.APILoggingRole.Name+"=true"))
	return d, nil
}
