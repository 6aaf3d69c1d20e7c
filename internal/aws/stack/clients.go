package stack

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go"

	"blindpost/internal/aws/awsconfig"
)

// Clients holds the AWS APIs that the checks use. All calls are read-only.
type Clients struct {
	Stacks    Stacks
	Tables    Tables
	Queues    Queues
	Functions Functions
	Alarms    Alarms
	Topics    Topics
}

// Stacks is the part of the CloudFormation API that the checks use.
type Stacks interface {
	DescribeStacks(context.Context, *cloudformation.DescribeStacksInput, ...func(*cloudformation.Options)) (*cloudformation.DescribeStacksOutput, error)
	ListStackResources(context.Context, *cloudformation.ListStackResourcesInput, ...func(*cloudformation.Options)) (*cloudformation.ListStackResourcesOutput, error)
}

// Tables is the part of the DynamoDB API that the checks use.
type Tables interface {
	DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error)
	DescribeTimeToLive(context.Context, *dynamodb.DescribeTimeToLiveInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTimeToLiveOutput, error)
}

// Queues is the part of the SQS API that the checks use.
type Queues interface {
	GetQueueAttributes(context.Context, *sqs.GetQueueAttributesInput, ...func(*sqs.Options)) (*sqs.GetQueueAttributesOutput, error)
}

// Functions is the part of the Lambda API that the checks use.
type Functions interface {
	GetFunctionConfiguration(context.Context, *lambda.GetFunctionConfigurationInput, ...func(*lambda.Options)) (*lambda.GetFunctionConfigurationOutput, error)
	ListEventSourceMappings(context.Context, *lambda.ListEventSourceMappingsInput, ...func(*lambda.Options)) (*lambda.ListEventSourceMappingsOutput, error)
	GetAccountSettings(context.Context, *lambda.GetAccountSettingsInput, ...func(*lambda.Options)) (*lambda.GetAccountSettingsOutput, error)
}

// Alarms is the part of the CloudWatch API that the checks use.
type Alarms interface {
	DescribeAlarms(context.Context, *cloudwatch.DescribeAlarmsInput, ...func(*cloudwatch.Options)) (*cloudwatch.DescribeAlarmsOutput, error)
}

// Topics is the part of the SNS API that the checks use.
type Topics interface {
	GetTopicAttributes(context.Context, *sns.GetTopicAttributesInput, ...func(*sns.Options)) (*sns.GetTopicAttributesOutput, error)
}

// ErrNoRegion says that neither the environment nor the profile names a region.
var ErrNoRegion = errors.New("no AWS region is set: set AWS_REGION, or use a profile that has one")

// Config loads the default AWS configuration from the environment, the profile or the role.
func Config(ctx context.Context, region string) (aws.Config, error) {
	var options []func(*config.LoadOptions) error
	if region != "" {
		options = append(options, config.WithRegion(region))
	}
	cfg, err := awsconfig.Load(ctx, options...)
	if err != nil {
		return cfg, fmt.Errorf("failed to load the AWS configuration: %w", err)
	}
	if cfg.Region == "" {
		return cfg, ErrNoRegion
	}
	return cfg, nil
}

// Connect makes the clients from Config.
func Connect(ctx context.Context, region string) (Clients, error) {
	cfg, err := Config(ctx, region)
	if err != nil {
		return Clients{}, err
	}
	return NewClients(cfg), nil
}

// NewClients makes the clients from the given configuration.
func NewClients(cfg aws.Config) Clients {
	return Clients{
		Stacks: cloudformation.NewFromConfig(cfg), Tables: dynamodb.NewFromConfig(cfg), Queues: sqs.NewFromConfig(cfg),
		Functions: lambda.NewFromConfig(cfg), Alarms: cloudwatch.NewFromConfig(cfg), Topics: sns.NewFromConfig(cfg),
	}
}

// IsDenied reports whether AWS has refused a call because the credentials lack a permission.
func IsDenied(err error) bool {
	e, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains([]string{"AccessDenied", "AccessDeniedException", "AuthorizationError"}, e.ErrorCode())
}

// IsTemporary reports whether a call may succeed later, because it was throttled, timed out, or met a fault of AWS or of
// the network.
func IsTemporary(err error) bool {
	if read, ok := errors.AsType[readError](err); ok {
		return read.temporary
	}
	_, hasNoRetriesLeft := errors.AsType[ratelimit.QuotaExceededError](err)
	if hasNoRetriesLeft || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	if err == nil || isBlocked(err) || isBadToken(err) {
		return false
	}
	return retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err).Bool()
}

// isBadToken reports whether AWS has refused the session token. The SDK retries that in the hope of fresh credentials.
// Once its retries have failed, the caller must sign in again.
func isBadToken(err error) bool {
	e, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains([]string{"ExpiredToken", "InvalidToken"}, e.ErrorCode())
}

// isBlocked reports whether a proxy has refused the host, or its certificate is not trusted. The SDK retries those too.
func isBlocked(err error) bool {
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); isUntrusted {
		return true
	}
	// Of a proxy's answer to CONNECT, net/http keeps only the text of the status.
	refusals := []string{http.StatusText(http.StatusForbidden), http.StatusText(http.StatusProxyAuthRequired)}
	request, ok := errors.AsType[*url.Error](err)
	return ok && slices.Contains(refusals, request.Err.Error())
}

// briefError returns the code and message of an AWS error, without the request ids.
func briefError(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode() + ": " + e.ErrorMessage()
	}
	return err.Error()
}
