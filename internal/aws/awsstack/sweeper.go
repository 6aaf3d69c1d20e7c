package awsstack

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
)

// Schedule is the rule of EventBridge that calls the sweeper.
type Schedule struct {
	Name     string
	Disabled bool
	Deleted  bool
}

// ReadSchedule reads the rule with this name or ARN.
func ReadSchedule(ctx context.Context, cfg aws.Config, rule string) (Schedule, error) {
	s := Schedule{Name: path.Base(rule)}
	out, err := eventbridge.NewFromConfig(cfg).DescribeRule(ctx, &eventbridge.DescribeRuleInput{Name: &s.Name})
	switch {
	case HasCode(err, "ResourceNotFoundException"):
		s.Deleted = true
	case err != nil:
		return s, Failure("read the sweeper's schedule", err)
	default:
		s.Disabled = out.State == types.RuleStateDisabled
	}
	return s, nil
}

// lambdaTime is how Lambda writes a time. Parsing also takes the fraction of a second.
const lambdaTime = "2006-01-02T15:04:05Z0700"

// FunctionChanged returns when a function was last deployed, and the present time. Both are by AWS's clock, as this
// computer's may be minutes off.
func FunctionChanged(ctx context.Context, cfg aws.Config, name string) (changed, now time.Time, err error) {
	out, err := lambda.NewFromConfig(cfg).GetFunctionConfiguration(ctx, &lambda.GetFunctionConfigurationInput{FunctionName: &name})
	if err != nil {
		return changed, now, Failure("read the function "+name, err)
	}
	now, ok := middleware.GetServerTime(out.ResultMetadata)
	if !ok {
		now = time.Now()
	}
	changed, err = time.Parse(lambdaTime, aws.ToString(out.LastModified))
	if err != nil {
		return changed, now, fmt.Errorf("failed to read when the function %s was changed: %w", name, err)
	}
	return changed, now, nil
}
