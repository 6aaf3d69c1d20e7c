//go:build !noaws

package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

func inProgress(s types.StackStatus) bool { return strings.HasSuffix(string(s), "_IN_PROGRESS") }

// watcher shows the progress of one change of a stack.
type watcher struct {
	*target
	id      string // unlike its name, the stack's id still works once it is deleted
	last    string // id of the newest event that is seen or is older than the change
	started bool   // the change is known to have begun
	total   int    // resources that a creation makes; 0 for other changes

	status types.StackStatus  // of the stack's newest event
	done   map[string]bool    // resources that are complete since the activity began
	events []types.StackEvent // of this change, oldest first
}

// watch returns a watcher for an existing stack. Call it before starting the change, so that it
// skips only older events.
func (t *target) watch(ctx context.Context, id string) (*watcher, error) {
	out, err := t.stacks.DescribeStackEvents(ctx, &cloudformation.DescribeStackEventsInput{StackName: &id})
	if err != nil {
		return nil, failure("read the events of the stack", err)
	}
	w := &watcher{target: t, id: id}
	if len(out.StackEvents) > 0 {
		w.last = aws.ToString(out.StackEvents[0].EventId)
	}
	return w, nil
}

// join follows a change that has begun before watch.
func (w *watcher) join(ctx context.Context, status types.StackStatus) (types.Stack, error) {
	w.started = true
	w.status = status
	return w.follow(ctx)
}

// follow returns the stack when the change is over. Until its first event the status may be that of the change before.
func (w *watcher) follow(ctx context.Context) (types.Stack, error) {
	line := newProgress(w.env.Stdout, time.Now())
	defer line.end()
	for {
		started := w.started
		s, err := w.describe(ctx, w.id)
		if err == nil {
			err = w.readNew(ctx, line)
		}
		if err == nil && started && !inProgress(s.StackStatus) {
			w.status = s.StackStatus
			return s, nil
		}
		if err == nil {
			select {
			case <-time.After(w.poll):
				continue
			case <-ctx.Done():
				err = errors.New("interrupted")
			}
		}
		return s, fmt.Errorf("%w\nAWS continues with the change. Run the command again to wait for it and finish", failure("follow the stack", err))
	}
}

// expect follows the change, and fails unless it ends in the wanted status.
func (w *watcher) expect(ctx context.Context, want types.StackStatus) error {
	s, err := w.follow(ctx)
	if err != nil || s.StackStatus == want {
		return err
	}
	reasons := causes(s, w.events)
	return &changeError{status: s.StackStatus, causes: reasons, advice: w.adviceAfter(s.StackStatus, reasons)}
}

// changeError is a change of a stack that has ended in another status than the wanted one.
type changeError struct {
	status types.StackStatus
	causes []string
	advice string
}

func (e *changeError) Error() string {
	return fmt.Sprintf("the stack has ended in %s:\n  %s\n%s", e.status, strings.Join(e.causes, "\n  "), e.advice)
}

func (w *watcher) readNew(ctx context.Context, line *progress) error {
	events, err := w.eventsUntil(ctx, w.id, func(e types.StackEvent) bool { return aws.ToString(e.EventId) == w.last })
	for _, e := range events {
		w.last = aws.ToString(e.EventId)
		w.started = true
		status := types.StackStatus(e.ResourceStatus)
		switch {
		case ofStack(e):
			w.show(line)
			if activityOf(status) != activityOf(w.status) {
				w.done = nil
			}
			w.status = status
		case strings.HasSuffix(string(status), "_COMPLETE"):
			if w.done == nil {
				w.done = map[string]bool{}
			}
			w.done[aws.ToString(e.LogicalResourceId)] = true
		}
	}
	w.show(line)
	w.events = append(w.events, events...)
	return err
}

func (w *watcher) show(line *progress) {
	if w.status == "" {
		return
	}
	detail := terminal.Plural(len(w.done), "resource")
	if w.total > 0 && strings.HasPrefix(string(w.status), "CREATE") {
		detail = fmt.Sprintf("%d of %d resources", len(w.done), w.total)
	}
	line.show(time.Now(), activityOf(w.status), detail)
}

// eventsUntil returns the events that are newer than the newest for which old is true, oldest first.
func (t *target) eventsUntil(ctx context.Context, id string, old func(types.StackEvent) bool) (events []types.StackEvent, _ error) {
	pages := cloudformation.NewDescribeStackEventsPaginator(t.stacks, &cloudformation.DescribeStackEventsInput{StackName: &id})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(page.StackEvents, old); i >= 0 {
			events = append(events, page.StackEvents[:i]...)
			break
		}
		events = append(events, page.StackEvents...)
	}
	slices.Reverse(events)
	return events, nil
}

func ofStack(e types.StackEvent) bool {
	return aws.ToString(e.ResourceType) == "AWS::CloudFormation::Stack"
}

// isCause is true for a resource's failure, unless the resource was only cancelled because of another.
func isCause(e types.StackEvent) bool {
	cancelled := strings.HasSuffix(aws.ToString(e.ResourceStatusReason), " cancelled")
	return !ofStack(e) && strings.HasSuffix(string(e.ResourceStatus), "_FAILED") && !cancelled
}

// causes says in at least one line why a change with these events has failed.
func causes(s types.Stack, events []types.StackEvent) (lines []string) {
	for _, e := range events {
		if isCause(e) {
			lines = append(lines, fmt.Sprintf("%s (%s): %s", resourceName(e.LogicalResourceId), aws.ToString(e.ResourceType), aws.ToString(e.ResourceStatusReason)))
		}
	}
	if lines != nil {
		return lines // the stack's own reason would only list these resources
	}
	return []string{cmp.Or(stackReason(events), aws.ToString(s.StackStatusReason), "CloudFormation has given no reason.")}
}

// stackReason returns the first reason for a failure or a rollback in the stack's own events. There is no other when
// CloudFormation's validation refuses a template, and the stack's status loses it once the rollback is complete.
func stackReason(events []types.StackEvent) string {
	for _, e := range events {
		status := string(e.ResourceStatus)
		reason := aws.ToString(e.ResourceStatusReason)
		failing := strings.HasSuffix(status, "_FAILED") || strings.HasSuffix(status, "ROLLBACK_IN_PROGRESS")
		if ofStack(e) && failing && reason != "" && reason != "User Initiated" {
			return reason
		}
	}
	return ""
}

// generatedSuffix is what the CDK appends to the name of a resource.
var generatedSuffix = regexp.MustCompile(`[0-9A-F]{8}$`)

func resourceName(logicalID *string) string {
	return generatedSuffix.ReplaceAllString(aws.ToString(logicalID), "")
}
