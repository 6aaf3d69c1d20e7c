package awsstack

import (
	"context"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/iam"
)

// AccessLogEnds tells the owner of a stack with [Record.LosesAccessLog] what the upgrade does.
const AccessLogEnds = "This deployment turns the access log off, which is the default. Its lines stay until they expire, and the region's logging role stays too."

// LoggingRole returns the ARN of the role with which all APIs of the region write their logs. It is "" if there is none,
// and also if the role was deleted, because API Gateway goes on naming it then.
func LoggingRole(ctx context.Context, cfg aws.Config) (string, error) {
	account, err := apigateway.NewFromConfig(cfg).GetAccount(ctx, &apigateway.GetAccountInput{})
	if err != nil {
		return "", Failure("read API Gateway's logging role", err)
	}
	arn := aws.ToString(account.CloudwatchRoleArn)
	if arn == "" {
		return "", nil
	}
	// A role that the caller may not read counts as one that exists.
	_, err = iam.NewFromConfig(cfg).GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(path.Base(arn))})
	if HasCode(err, "NoSuchEntity") {
		return "", nil
	}
	return arn, nil
}
