//go:build cdk

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"blindpost/internal/awsstack"
	"blindpost/shared/client/stack"
	declared "blindpost/shared/settings"
)

// deployingKey is the context key by which `make deploy` asks for checkDeployed. Without it the app calls no AWS.
const deployingKey = "blindpost-deploying"

// checkDeployed refuses to deploy without a setting that the deployed stack has.
//
// The CDK's command can deploy with credentials that this program cannot get, or that may only assume its roles. Such a
// deployment goes ahead with a warning.
func (s *settings) checkDeployed(ctx context.Context) error {
	unchecked := func(why any) error {
		fmt.Fprintf(os.Stderr, "blindpost: warning: settings of the deployed stack may revert, because it cannot be read: %v\n", why)
		return nil
	}
	cfg, err := stack.Config(ctx, os.Getenv("CDK_DEFAULT_REGION"))
	if err != nil {
		return unchecked(err)
	}
	caller, err := sts.NewFromConfig(cfg).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return unchecked(err)
	}
	if account := os.Getenv("CDK_DEFAULT_ACCOUNT"); account != "" && account != *caller.Account {
		return unchecked("the environment's credentials are of another account; name the profile in AWS_PROFILE")
	}
	record, _, err := awsstack.Deployed(ctx, cloudformation.NewFromConfig(cfg), declared.StackName.Of(s.Values))
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && refusal.ErrorCode() == "AccessDenied" {
		return unchecked(err)
	}
	if err != nil {
		return err
	}
	return s.checkNamed(record.Settings)
}

// checkNamed demands a value, whichever, for each of the deployed settings.
func (s *settings) checkNamed(deployed map[string]string) error {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(deployed)) {
		if known, err := s.Lookup(name); err == nil && !slices.Contains(s.named, known.Name) {
			missing = append(missing, fmt.Sprintf("  %q: %q", contextKey(name), deployed[name]))
		}
	}
	if missing == nil {
		return nil
	}
	return fmt.Errorf("the deployed stack has settings that this deployment would revert:\n%s\n"+
		`To keep them, add them to the "context" in ~/.cdk.json. To revert one, name it with an empty value: make deploy ARGS="-c blindpost:NAME="`,
		strings.Join(missing, ",\n"))
}
