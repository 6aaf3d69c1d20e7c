// Package deliverylog reads the delivery log of a stack on AWS. A server keeps that log in memory, whereas each of a
// stack's four functions writes its entries to its own log group in CloudWatch Logs.
//
// [Open] finds the log groups, and [Log.Search] collects the entries of one namespace or device from them.
package deliverylog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/lambda/types"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/settings"
)

// Log is the delivery log of a stack.
type Log struct {
	// Updated is the time of the stack's last update, or zero. [Open] has checked the settings that apply since then.
	Updated time.Time

	created time.Time
	groups  []string
	client  *cloudwatchlogs.Client
}

// Open finds the log groups of a stack's functions. It fails if a setting keeps a function from logging its entries,
// because a search would then find nothing although messages have passed.
func Open(ctx context.Context, cfg aws.Config, stack string) (*Log, error) {
	stacks := cloudformation.NewFromConfig(cfg)
	described, err := stacks.DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: &stack})
	if err != nil {
		return nil, awsstack.Failure("read the stack "+stack, err)
	}
	if len(described.Stacks) != 1 {
		return nil, fmt.Errorf("there are %d stacks called %s", len(described.Stacks), stack)
	}
	resources, err := physicalIDs(ctx, stacks, stack)
	if err != nil {
		return nil, err
	}
	l := &Log{
		Updated: aws.ToTime(described.Stacks[0].LastUpdatedTime),
		created: aws.ToTime(described.Stacks[0].CreationTime),
		client:  cloudwatchlogs.NewFromConfig(cfg, withSteadyRetries),
	}
	functions := lambda.NewFromConfig(cfg)
	for _, name := range []string{"Connect", "Message", "Disconnect", "Sweeper"} {
		f, err := functions.GetFunctionConfiguration(ctx, &lambda.GetFunctionConfigurationInput{FunctionName: aws.String(resources[name])})
		if err != nil {
			return nil, awsstack.Failure("read the settings of the function "+name, err)
		}
		logging := cmp.Or(f.LoggingConfig, &types.LoggingConfig{})
		environment := cmp.Or(f.Environment, &types.EnvironmentResponse{})
		if err := checkLogging(environment, logging.ApplicationLogLevel); err != nil {
			return nil, fmt.Errorf("the function %s has no usable delivery log: %w", name, err)
		}
		// Somebody may have given the function another log group than the stack's.
		group := cmp.Or(aws.ToString(logging.LogGroup), resources[name+"Log"])
		if group == "" {
			return nil, fmt.Errorf("the stack %s has no log group for the function %s", stack, name)
		}
		l.groups = append(l.groups, group)
	}
	// Several functions may write to one group, whose lines must not be listed twice.
	slices.Sort(l.groups)
	l.groups = slices.Compact(l.groups)
	return l, nil
}

// withSteadyRetries turns off the SDK's budget of retries, which a long throttled search would use up, and shortens its
// pauses, which would take a large part of the search's time.
func withSteadyRetries(o *cloudwatchlogs.Options) {
	o.Retryer = retry.NewStandard(func(s *retry.StandardOptions) {
		s.RateLimiter = ratelimit.None
		s.MaxBackoff = throttlePause
	})
}

// cdkHash matches the suffix that the CDK appends to a logical id.
var cdkHash = regexp.MustCompile(`[0-9A-F]{8}$`)

// physicalIDs returns the ids of a stack's resources, by their names in infra/.
func physicalIDs(ctx context.Context, stacks *cloudformation.Client, stack string) (map[string]string, error) {
	ids := map[string]string{}
	pages := cloudformation.NewListStackResourcesPaginator(stacks, &cloudformation.ListStackResourcesInput{StackName: &stack})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, awsstack.Failure("list the resources of the stack "+stack, err)
		}
		for _, r := range page.StackResourceSummaries {
			ids[cdkHash.ReplaceAllString(aws.ToString(r.LogicalResourceId), "")] = aws.ToString(r.PhysicalResourceId)
		}
	}
	return ids, nil
}

// checkLogging returns an error that names the setting, if one discards a function's entries. Entries have the level info.
func checkLogging(environment *types.EnvironmentResponse, lambdaLevel types.ApplicationLogLevel) error {
	if environment.Error != nil {
		return fmt.Errorf("its settings cannot be read: %s", aws.ToString(environment.Error.Message))
	}
	v := settings.For(settings.Functions, settings.Line)
	for _, s := range []*settings.Setting{settings.Trail.It(), settings.LogLevel.It()} {
		if text := environment.Variables[settings.Variable(s.Name)]; text != "" {
			if err := v.Set("", settings.Line, s.Name, text); err != nil {
				return err
			}
		}
	}
	const unrecorded = "earlier events were not recorded"
	switch {
	case settings.Trail.Of(v) == 0:
		return fmt.Errorf("the setting trail is 0. Deploy without it; %s", unrecorded)
	case settings.LogLevel.Of(v) > slog.LevelInfo:
		return fmt.Errorf("the setting log-level is %s. Deploy with log-level=info; %s", environment.Variables[settings.LogLevel.Variable()], unrecorded)
	case slices.Contains([]types.ApplicationLogLevel{types.ApplicationLogLevelWarn, types.ApplicationLogLevelError, types.ApplicationLogLevelFatal}, lambdaLevel):
		return fmt.Errorf("its application log level in Lambda is %s. Set that back to TRACE; %s", lambdaLevel, unrecorded)
	}
	return nil
}
