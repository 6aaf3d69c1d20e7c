//go:build cdk

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"blindpost/internal/awsstack"
	declared "blindpost/shared/settings"
)

// This file compares the context with the deployed stack. `make deploy` refuses what would revert. A plain `cdk` command
// must not, because the app cannot tell `cdk deploy` from `cdk destroy`: see inherit.go.

// deployingKey is the context key by which `make deploy` asks for checkDeployed.
const deployingKey = "blindpost-deploying"

// downgradeKey is the context key that allows an older version than the deployed one.
const downgradeKey = "blindpost-downgrade"

// target is where the CDK's command would deploy. The account is "" if that command has no credentials.
type target struct{ account, region string }

// resolveSettings returns the settings with which this version is synthesized.
func resolveSettings(ctx context.Context, cdkContext map[string]any, to target, version string) (*settings, error) {
	deploying := cdkContext[deployingKey] != nil
	if !deploying && to.account != "" {
		return inheritSettings(ctx, cdkContext, to, version)
	}
	s, err := readContext(cdkContext)
	if err != nil {
		return nil, err
	}
	if err := s.checkRegion(to.region); err != nil {
		return nil, err
	}
	if !deploying {
		return s, nil
	}
	downgrade := fmt.Sprint(cdkContext[downgradeKey]) == "true"
	return s, s.checkDeployed(ctx, to, version, downgrade)
}

// signIn returns the credentials of the environment, if they belong to the target's account.
func (to target) signIn(ctx context.Context) (aws.Config, error) {
	// The SDK lets a credential process outlive the context.
	endProcess := config.WithProcessCredentialOptions(func(o *processcreds.Options) {
		if deadline, ok := ctx.Deadline(); ok {
			o.Timeout = time.Until(deadline)
		}
	})
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(to.region), endProcess)
	if err != nil {
		return cfg, fmt.Errorf("failed to load the AWS configuration: %w", err)
	}
	caller, err := sts.NewFromConfig(cfg).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return cfg, awsstack.Failure("sign in", err)
	}
	if to.account != "" && to.account != aws.ToString(caller.Account) {
		return cfg, errors.New("the environment's credentials belong to another account")
	}
	return cfg, nil
}

// checkDeployed refuses a downgrade, and a deployment without a setting that the deployed stack has. It also keeps the
// region's logging role.
//
// The CDK's command can deploy with credentials that this program cannot get, or that may only assume its roles. Such a
// deployment goes ahead with a warning.
func (s *settings) checkDeployed(ctx context.Context, to target, version string, downgrade bool) error {
	cfg, err := to.signIn(ctx)
	if err != nil {
		s.warnUnread(err)
		return nil
	}
	record, err := s.readDeployed(ctx, cfg)
	if awsstack.HasCode(err, "AccessDenied") {
		s.warnUnread(err)
		return nil
	}
	if err != nil {
		return err
	}
	if !downgrade {
		if err := checkVersion(record.Version, version); err != nil {
			return err
		}
	}
	return s.checkNamed(record.Settings)
}

func (s *settings) warnUnread(why error) {
	s.warnings = append(s.warnings, fmt.Sprintf("settings of the deployed stack may revert, because it cannot be read: %v\n"+
		"That includes closed admission and the brake. If you use a profile, name it in AWS_PROFILE, because --profile does not reach this app.", why))
}

// readDeployed returns the record of the deployed stack, which is empty if there is no stack. If the deployment would
// replace the region's logging role, it turns api-logging-role off.
func (s *settings) readDeployed(ctx context.Context, cfg aws.Config) (awsstack.Record, error) {
	record, exists, err := awsstack.Deployed(ctx, cloudformation.NewFromConfig(cfg), declared.StackName.Of(s.Values))
	if err != nil || !s.mayReplaceLoggingRole(record, exists) {
		return record, err
	}
	role, err := awsstack.LoggingRole(ctx, cfg)
	if err != nil {
		s.warnings = append(s.warnings, fmt.Sprintf("the region's logging role may be replaced: %v", err))
	}
	if role == "" {
		return record, nil
	}
	s.notes = append(s.notes, "API Gateway keeps the region's logging role "+role)
	return record, s.keepLoggingRole()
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

func (s *settings) keepLoggingRole() error { return s.keep(declared.APILoggingRole.Name, "false") }

// keep sets a value as if the context had named it.
func (s *settings) keep(name, value string) error {
	if err := s.Set("", contextKey, name, value); err != nil {
		return err
	}
	s.named = append(s.named, name)
	return nil
}

// checkNamed requires the context to name every setting of the deployed stack, with any value, so
// that none reverts by accident.
func (s *settings) checkNamed(deployed map[string]string) error {
	missing, _ := s.unnamed(deployed)
	if missing == nil {
		return nil
	}
	return fmt.Errorf("the deployed stack has settings that this deployment would revert:\n%s\n"+
		`To keep them, add them to the "context" in ~/.cdk.json. To revert one, name it with an empty value: make deploy ARGS="-c blindpost:NAME="`,
		contextLines(missing, deployed))
}

// unnamed returns the deployed settings that the context lacks, and apart from them those that this version does not have.
func (s *settings) unnamed(deployed map[string]string) (missing, unknown []string) {
	for _, name := range slices.Sorted(maps.Keys(deployed)) {
		known, err := s.Lookup(name)
		if err != nil {
			unknown = append(unknown, name)
		} else if !slices.Contains(s.named, known.Name) {
			missing = append(missing, name)
		}
	}
	return missing, unknown
}

// contextLines formats settings so that they can be pasted into a cdk.json.
func contextLines(names []string, values map[string]string) string {
	var lines []string
	for _, name := range names {
		lines = append(lines, fmt.Sprintf("  %q: %q", contextKey(name), values[name]))
	}
	return strings.Join(lines, ",\n")
}
