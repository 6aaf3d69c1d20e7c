//go:build !noaws

package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
)

// onlyDeletable is true for a stack that CloudFormation will never update.
func onlyDeletable(s types.StackStatus) bool {
	switch s {
	case types.StackStatusCreateFailed, types.StackStatusRollbackComplete, types.StackStatusRollbackFailed, types.StackStatusDeleteFailed:
		return true
	default:
		return false
	}
}

// needsRollback is true for a stack that can be updated again once its last change is rolled back.
func needsRollback(s types.StackStatus) bool {
	return s == types.StackStatusUpdateRollbackFailed || s == types.StackStatusUpdateFailed
}

// noHTTPAPIs matches API Gateway's two refusals to create an HTTP API in a region that has none.
var noHTTPAPIs = regexp.MustCompile(`HTTP APIs are not available|Must be one of \[WEBSOCKET\]`)

// adviceAfter tells the user what to do after a change has failed for these causes.
func (t *target) adviceAfter(s types.StackStatus, causes []string) string {
	switch text := strings.Join(causes, "\n"); {
	case noHTTPAPIs.MatchString(text):
		return fmt.Sprintf("The region %s has no HTTP APIs, which the stack needs for the web app. Choose another region with --region. "+
			"To remove what this attempt has left:\n%s", t.region, t.command("destroy"))
	case strings.Contains(text, "Call DescribeEvents"): // our released policies do not allow that call
		details := "aws cloudformation describe-events --region " + t.region + " --stack-name " + t.name + " --filters FailedEvents=true"
		return "To see what CloudFormation has refused, run this with credentials that allow cloudformation:DescribeEvents:\n" +
			t.awsCommand(details) + "\n" + recoveryAdvice(s)
	}
	return recoveryAdvice(s)
}

// recoveryAdvice tells the user how to recover a stack from a failed state.
func recoveryAdvice(s types.StackStatus) string {
	const skip = " If a resource stays stuck, add --skip-stuck."
	switch {
	case s == types.StackStatusDeleteFailed:
		return "Fix the cause. Then destroy the stack again to finish the removal, or deploy it again to replace it." + skip
	case s == types.StackStatusRollbackFailed:
		return "Fix the cause and deploy again, which replaces the stack." + skip
	case onlyDeletable(s):
		return "Fix the cause and deploy again, which replaces the empty stack."
	case needsRollback(s):
		return "Fix the cause and deploy again, which first finishes the rollback." + skip
	case s == types.StackStatusImportRollbackFailed:
		return "This command imports nothing, and cannot repair that. Destroy the stack, and deploy again."
	}
	return "The relay runs as it did before. Fix the cause and deploy again."
}

// repair deletes or rolls back a failed stack, so that it can be created or updated. d is nil if
// there is no stack.
func (t *target) repair(ctx context.Context, d *deployed) error {
	switch {
	case d == nil:
		return nil
	case onlyDeletable(d.StackStatus):
		return t.deleteStack(ctx, d)
	case needsRollback(d.StackStatus):
		return t.rollBack(ctx, d)
	}
	return nil
}

func (t *target) rollBack(ctx context.Context, d *deployed) error {
	w, err := t.watch(ctx, *d.StackId)
	if err != nil {
		return err
	}
	if d.StackStatus == types.StackStatusUpdateFailed { // somebody has updated it with rollback disabled
		_, err = t.stacks.RollbackStack(ctx, &cloudformation.RollbackStackInput{StackName: d.StackId})
	} else {
		in := &cloudformation.ContinueUpdateRollbackInput{StackName: d.StackId}
		if in.ResourcesToSkip, err = t.toSkip(ctx, d, types.ResourceStatusUpdateFailed); err != nil {
			return err
		}
		_, err = t.stacks.ContinueUpdateRollback(ctx, in)
	}
	if err != nil {
		return failure("roll the stack back", err)
	}
	return w.expect(ctx, types.StackStatusUpdateRollbackComplete)
}

func (t *target) deleteStack(ctx context.Context, d *deployed) error {
	w, err := t.watch(ctx, *d.StackId)
	if err != nil {
		return err
	}
	in := &cloudformation.DeleteStackInput{StackName: d.StackId}
	if d.StackStatus == types.StackStatusDeleteFailed { // in no other state does CloudFormation leave resources behind
		if in.RetainResources, err = t.toSkip(ctx, d, types.ResourceStatusDeleteFailed); err != nil {
			return err
		}
	}
	if _, err := t.stacks.DeleteStack(ctx, in); err != nil {
		return failure("delete the stack", err)
	}
	err = w.expect(ctx, types.StackStatusDeleteComplete)
	if t.skipStuck && d.StackStatus != types.StackStatusDeleteFailed && w.status == types.StackStatusDeleteFailed {
		failed := *d
		failed.StackStatus = w.status
		return t.deleteStack(ctx, &failed)
	}
	return err
}

// toSkip returns and prints the resources that the last attempt has failed on, if the user has asked to skip them.
func (t *target) toSkip(ctx context.Context, d *deployed, failed types.ResourceStatus) (ids []string, _ error) {
	if !t.skipStuck {
		return nil, nil
	}
	// CloudFormation refuses to skip a resource that has failed in the update, and not in its rollback.
	events, err := t.eventsUntil(ctx, *d.StackId, func(e types.StackEvent) bool {
		return ofStack(e) && inProgress(types.StackStatus(e.ResourceStatus))
	})
	if err != nil {
		return nil, failure("read the events of the stack", err)
	}
	var lines []string
	for _, e := range events {
		if isCause(e) && e.ResourceStatus == failed {
			ids = append(ids, aws.ToString(e.LogicalResourceId))
			lines = append(lines, fmt.Sprintf("  %s %s", aws.ToString(e.ResourceType), aws.ToString(e.PhysicalResourceId)))
		}
	}
	if ids != nil {
		t.printf("These resources are left as they are, so clean them up in AWS's console:\n%s", strings.Join(lines, "\n"))
	}
	return ids, nil
}

// touch makes CloudFormation see a change. Without one it refuses the update, and a stack that has rolled back would
// report its failure for ever. A resource's metadata counts as a change, and has no effect.
func touch(template string, now time.Time) (string, error) {
	var t map[string]any
	if err := json.Unmarshal([]byte(template), &t); err != nil {
		return "", err
	}
	resources, _ := t["Resources"].(map[string]any)
	sweeper, ok := resources["Sweeper"].(map[string]any)
	if !ok {
		return template, nil
	}
	sweeper["Metadata"] = map[string]any{"DeployedAfterRollback": now.UTC().Format(time.RFC3339)}
	touched, err := json.Marshal(t)
	return string(touched), err
}
