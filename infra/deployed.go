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

// downgradeKey is the context key that allows an older version than the deployed one.
const downgradeKey = "blindpost-downgrade"

// checkDeployed refuses a downgrade, and a deployment without a setting that the deployed stack has. It also keeps the
// region's logging role.
//
// The CDK's command can deploy with credentials that this program cannot get, or that may only assume its roles. Such a
// deployment goes ahead with a warning.
func (s *settings) checkDeployed(ctx context.Context, version string, downgrade bool) error {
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
		return unchecked("the environment's credentials belong to another account; name the profile in AWS_PROFILE")
	}
	record, exists, err := awsstack.Deployed(ctx, cloudformation.NewFromConfig(cfg), declared.StackName.Of(s.Values))
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && refusal.ErrorCode() == "AccessDenied" {
		return unchecked(err)
	}
	if err != nil {
		return err
	}
	if !downgrade {
		if err := checkVersion(record.Version, version); err != nil {
			return err
		}
	}
	if s.mayReplaceLoggingRole(record, exists) {
		role, err := awsstack.LoggingRole(ctx, cfg)
		if err != nil {
			fmt.Fprintf(os.Stderr, "blindpost: warning: the region's logging role may be replaced: %v\n", err)
		}
		if role != "" {
			fmt.Fprintf(os.Stderr, "blindpost: API Gateway keeps the region's logging role %s\n", role)
			if err := s.keepLoggingRole(); err != nil {
				return err
			}
		}
	}
	return s.checkNamed(record.Settings)
}

func checkVersion(deployed, next string) error {
	if !awsstack.IsDowngrade(deployed, next) {
		return nil
	}
	return fmt.Errorf(`the stack runs %s, and this is the older %s. To downgrade it: make deploy ARGS="-c %s=true"`, deployed, next, downgradeKey)
}

// mayReplaceLoggingRole reports whether this deployment would set API Gateway's logging role for the first time, without
// the operator having asked for it. All APIs of a region share that role, so an existing one must be kept.
func (s *settings) mayReplaceLoggingRole(deployed awsstack.Record, exists bool) bool {
	if slices.Contains(s.named, declared.APILoggingRole.Name) || !declared.AccessLog.Of(s.Values) {
		return false
	}
	// The record has these two only if they are off.
	_, roleOff := deployed.Settings[declared.APILoggingRole.Name]
	_, logOff := deployed.Settings[declared.AccessLog.Name]
	return !exists || roleOff || logOff
}

func (s *settings) keepLoggingRole() error {
	s.named = append(s.named, declared.APILoggingRole.Name)
	return s.Set("", contextKey, declared.APILoggingRole.Name, "false")
}

// checkNamed requires the context to name every setting of the deployed stack, with any value, so
// that none reverts by accident.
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
