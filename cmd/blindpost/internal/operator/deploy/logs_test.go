//go:build !noaws

package deploy

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
)

var errPageThrottled = errors.New("rate exceeded")

// throttledLog has one line on its first page, and refuses the second page.
type throttledLog struct{ line string }

func (l throttledLog) FilterLogEvents(_ context.Context, in *cloudwatchlogs.FilterLogEventsInput, _ ...func(*cloudwatchlogs.Options)) (*cloudwatchlogs.FilterLogEventsOutput, error) {
	if in.NextToken != nil {
		return nil, errPageThrottled
	}
	events := []types.FilteredLogEvent{{Message: &l.line}}
	return &cloudwatchlogs.FilterLogEventsOutput{Events: events, NextToken: aws.String("second")}, nil
}

func TestARefusedPageKeepsTheFailuresAlreadyRead(t *testing.T) {
	const fault = `{"level":"ERROR","msg":"function failed"}`
	lines, err := failuresIn(t.Context(), throttledLog{fault}, "group", time.Time{})
	if !slices.Equal(lines, []string{fault}) || !errors.Is(err, errPageThrottled) {
		t.Errorf("failuresIn returns %q and %v, want the first page's failure and the refusal", lines, err)
	}
}
