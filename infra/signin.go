//go:build cdk

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"blindpost/infra/internal/credprocess"
	"blindpost/internal/awsstack"
)

// The CDK's command passes no credentials to an app, so this file gets its own.

// The qualifier is part of the names of the roles that `cdk bootstrap` creates.
const (
	qualifierKey     = "@aws-cdk/core:bootstrapQualifier"
	defaultQualifier = "hnb659fds"
)

var errNeedsMFA = errors.New("the profile has an mfa_serial, and the CDK does not share its session with this app")

// target is where the CDK's command would deploy. The account is "" if that command has no credentials.
type target struct{ account, region string }

// loadConfig returns the AWS configuration of the environment. It may wait for a person, and does not call AWS.
func (to target) loadConfig(ctx context.Context) (aws.Config, error) {
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(to.region))
	if errors.Is(err, config.AssumeRoleTokenProviderNotSetError{}) {
		return cfg, errNeedsMFA
	}
	if err != nil {
		return cfg, fmt.Errorf("failed to load the AWS configuration: %w", err)
	}
	profile := credprocess.Profile(cfg)
	if profile == nil {
		return cfg, nil
	}
	fmt.Fprintln(os.Stderr, "blindpost: running your credential_process to read the deployed stack's settings. If it prompts again, answer within a minute.")
	cfg.Credentials, err = credprocess.Resolve(ctx, cfg, profile)
	return cfg, err
}

// signIn returns the owner of the credentials, who must belong to the target's account.
func (to target) signIn(ctx context.Context, cfg aws.Config) (arn.ARN, error) {
	caller, err := sts.NewFromConfig(cfg).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return arn.ARN{}, awsstack.Failure("sign in", err)
	}
	if to.account != "" && to.account != aws.ToString(caller.Account) {
		return arn.ARN{}, errors.New("the environment's credentials belong to another account")
	}
	return arn.Parse(aws.ToString(caller.Arn))
}

// assumeLookupRole returns cfg with the credentials of the bootstrap's read-only role. An empty qualifier is the default.
func assumeLookupRole(ctx context.Context, cfg aws.Config, caller arn.ARN, qualifier string) (aws.Config, error) {
	name := fmt.Sprintf("cdk-%s-lookup-role-%s-%s", cmp.Or(qualifier, defaultQualifier), caller.AccountID, cfg.Region)
	role := arn.ARN{Partition: caller.Partition, Service: "iam", AccountID: caller.AccountID, Resource: "role/" + name}
	cfg.Credentials = aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), role.String()))
	_, err := cfg.Credentials.Retrieve(ctx)
	return cfg, awsstack.Failure("assume the role "+name, err)
}
