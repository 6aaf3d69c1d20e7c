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
		if err != nil {
			t.printf("The logs cannot be shown: %s", withAdvice(failure("read "+group, err).Error(), t.region))
			return functionsFail
		}
		if lines == nil {
			continue
		}
		t.printf("\nFrom the log group %s:\n  %s", group, strings.Join(lines, "\n  "))
		found = true
		ofMessage := resourceName(r.LogicalResourceId) == "MessageLog"
		functionsFail = functionsFail || (ofMessage && slices.ContainsFunc(lines, isFunctionFault))
	}
	if !found {
		t.printf("\nThe logs of the functions and of API Gateway show no failure.")
	}
	return functionsFail
}

// failuresIn returns the first distinct failures of a log group, which are more often the cause than the last.
func failuresIn(ctx context.Context, logs *cloudwatchlogs.Client, group string, since time.Time) (lines []string, _ error) {
	seen := map[string]bool{}
	pages := cloudwatchlogs.NewFilterLogEventsPaginator(logs, &cloudwatchlogs.FilterLogEventsInput{LogGroupName: &group, StartTime: aws.Int64(since.UnixMilli())})
	for n := 0; n < logPagesMost && pages.HasMorePages(); n++ {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			line := strings.Join(strings.Fields(aws.ToString(e.Message)), " ")
			kind := failureKind(line)
			if kind == "" || seen[kind] {
				continue
			}
			seen[kind] = true
			lines = append(lines, readable(line)+explainAccess(line))
			if len(lines) == logLinesShown {
				return lines, nil
			}
		}
	}
	return lines, nil
}

// logError matches our own errors, and those of Lambda's runtime.
var logError = regexp.MustCompile(`\bERROR\b|errorMessage|errorType|panic:|timed out|"status": ?"(timeout|error|failure)"`)

// isFunctionFault reports whether a log line shows a failure of the function itself, and not of the API Gateway route
// that feeds it. A frame that the function has given up on does not count, because the route may have damaged it.
func isFunctionFault(line string) bool {
	return logError.MatchString(line) && !strings.Contains(line, apigw.GaveUpMessage)
}

// failureKind is the same for lines that tell of the same failure, and "" for a line that tells of none.
func failureKind(line string) string {
	var fields struct {
		accessLine
		Level, Msg string
	}
	_ = json.Unmarshal([]byte(line), &fields) // a panic is plain text
	switch {
	case fields.Msg == "" && fields.Event != "":
		return fields.cause()
	case fields.Msg != "" && (fields.Level == "WARN" || fields.Level == "ERROR"):
		return fields.Msg
	case fields.Msg == "" && logError.MatchString(line):
		return logError.FindString(line)
	}
	return ""
}

// readable cuts a line, and gives JSON the spaces at which it can be wrapped.
func readable(line string) string {
	runes := []rune(strings.ReplaceAll(line, `,"`, `, "`))
	if len(runes) > logLineMost {
		return string(runes[:logLineMost]) + "..."
	}
	return string(runes)
}
