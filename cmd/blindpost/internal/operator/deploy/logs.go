//go:build !noaws

package deploy

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"

	"blindpost/shared/gateway/apigw"
)

const (
	logPagesMost  = 5 // of one group, so that a busy relay does not keep the command reading
	logLinesShown = 3 // of one group
	logLineMost   = 600
	// clockMargin allows for a clock that is ahead of AWS's.
	clockMargin = 30 * time.Second
)

// printLogs prints the failures that the stack's log groups have recorded since the given time. It reports whether the
// message function has logged an error of its own, as defined by isFunctionFault.
func (t *target) printLogs(ctx context.Context, since time.Time) (functionsFail bool) {
	resources, err := t.resources(ctx)
	if err != nil {
		t.printf("The logs cannot be shown: %s", err)
		return false
	}
	logs := cloudwatchlogs.NewFromConfig(t.login.Config)
	found := false
	for _, r := range resources {
		if aws.ToString(r.ResourceType) != "AWS::Logs::LogGroup" {
			continue
		}
		group := aws.ToString(r.PhysicalResourceId)
		lines, err := failuresIn(ctx, logs, group, since.Add(-clockMargin))
		if lines != nil {
			t.printf("\nFrom the log group %s:\n  %s", group, describeLines(lines))
			found = true
		}
		ofMessage := resourceName(r.LogicalResourceId) == "MessageLog"
		functionsFail = functionsFail || (ofMessage && slices.ContainsFunc(lines, isFunctionFault))
		if err != nil {
			t.printf("The logs cannot be shown: %s", withAdvice(failure("read "+group, err).Error(), t.region))
			return functionsFail
		}
	}
	if !found {
		t.printf("\nThe stack's logs show no failure.")
	}
	return functionsFail
}

// failuresIn returns the lines of a log group that firstFailures selects. With an error, it returns those of the
// pages that it could read.
func failuresIn(ctx context.Context, logs cloudwatchlogs.FilterLogEventsAPIClient, group string, since time.Time) ([]string, error) {
	var lines []string
	pages := cloudwatchlogs.NewFilterLogEventsPaginator(logs, &cloudwatchlogs.FilterLogEventsInput{LogGroupName: &group, StartTime: aws.Int64(since.UnixMilli())})
	for n := 0; n < logPagesMost && pages.HasMorePages(); n++ {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return firstFailures(lines), err
		}
		for _, e := range page.Events {
			lines = append(lines, strings.Join(strings.Fields(aws.ToString(e.Message)), " "))
		}
	}
	return firstFailures(lines), nil
}

// firstFailures selects the first distinct failures, which are more often the cause than the last. It adds the first
// fault of the function if warnings have taken every place, because that fault decides the advice.
func firstFailures(lines []string) []string {
	var selected []string
	seen := map[string]bool{}
	for _, line := range lines {
		kind := failureKind(line)
		if kind == "" || seen[kind] {
			continue
		}
		seen[kind] = true
		isFirstFault := isFunctionFault(line) && !slices.ContainsFunc(selected, isFunctionFault)
		if len(selected) < logLinesShown || isFirstFault {
			selected = append(selected, line)
		}
	}
	return selected
}

// runtimeError matches the errors of Lambda's runtime, and panics.
var runtimeError = regexp.MustCompile(`\bERROR\b|errorMessage|errorType|panic:|timed out|"status": ?"(timeout|error|failure)"`)

// logFields are the fields of a line of the access log or of a function's own log.
type logFields struct {
	accessLine
	Level, Msg string
}

func fieldsOf(line string) logFields {
	var fields logFields
	_ = json.Unmarshal([]byte(line), &fields) // a panic is plain text
	return fields
}

// isFunctionFault reports whether a log line shows a failure of the function itself, and not of the API Gateway route
// that feeds it. A frame that the function has given up on does not count, because the route may have damaged it.
// Our own lines are judged by their level, since a warning may use the same words as the runtime's errors.
func isFunctionFault(line string) bool {
	fields := fieldsOf(line)
	if fields.Msg == "" {
		return runtimeError.MatchString(line)
	}
	return fields.Level == "ERROR" && fields.Msg != apigw.GaveUpMessage
}

// failureKind is the same for lines that tell of the same failure, and "" for a line that tells of none.
func failureKind(line string) string {
	fields := fieldsOf(line)
	switch {
	case fields.Msg == "" && fields.Event != "":
		return fields.cause()
	case fields.Msg != "" && (fields.Level == "WARN" || fields.Level == "ERROR"):
		return fields.Msg
	case fields.Msg == "" && runtimeError.MatchString(line):
		return runtimeError.FindString(line)
	}
	return ""
}

func describeLines(lines []string) string {
	var described []string
	for _, line := range lines {
		described = append(described, readable(line)+explainAccess(line))
	}
	return strings.Join(described, "\n  ")
}

// readable cuts a line, and gives JSON the spaces at which it can be wrapped.
func readable(line string) string {
	runes := []rune(strings.ReplaceAll(line, `,"`, `, "`))
	if len(runes) > logLineMost {
		return string(runes[:logLineMost]) + "..."
	}
	return string(runes)
}
