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
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"blindpost/internal/awsstack"
	declared "blindpost/shared/settings"
)

// This file compares the context with the deployed stack. `make deploy` refuses what would revert. A plain `cdk` command
// must not, because the app cannot tell `cdk deploy` from `cdk destroy`: see inherit.go.

// deployingKey is the context key by which `make deploy` asks for checkDeployed. Its value is for [isAttended].
const deployingKey = "blindpost-deploying"

// downgradeKey is the context key that allows an older version than the deployed one.
const downgradeKey = "blindpost-downgrade"

// readTimeout bounds all calls of AWS together, because every `cdk` command waits for them.
const readTimeout = 8 * time.Second

// resolveSettings returns the settings with which this version is synthesized. person is nil if nobody may be asked.
func resolveSettings(ctx context.Context, cdkContext map[string]any, to target, version string, person *attendant) (*settings, error) {
	deploying := cdkContext[deployingKey] != nil
	if !deploying && to.account == "" {
		s, err := readContext(cdkContext)
		if err != nil {
			return nil, err
		}
		return s, s.fitRegion(to.region)
	}
	s, err := parseContext(cdkContext)
	if err != nil {
		return nil, err
	}
	record, direct, err := s.findDeployed(ctx, cdkContext, to)
	// The CDK's command can deploy with credentials that this program cannot get, or that may only assume its roles.
	// Pipelines rely on that, so such a deployment goes ahead as a plain one does.
	strict := deploying && direct
	switch {
	case strict && err != nil:
		return nil, err
	case strict:
		if err := s.checkDeployed(record, cdkContext, version); err != nil {
			return nil, err
		}
	case err != nil:
		s.warnUnread(err)
	default:
		s.inherit(record, to.region, version)
	}
	// A profile with mfa_serial has the CDK prompt anyway, so the question makes nobody wait who did not wait before.
	mayBeFirst := (err == nil && record.Settings == nil) || errors.Is(err, errNeedsMFA)
	asks := person != nil && mayBeFirst && s.isOpenByDefault()
	if asks {
		if err := s.chooseAccess(person, err); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(s.complete(), s.fitRegion(to.region)); err != nil {
		return nil, err
	}
	if !asks {
		s.warnIfUnprotected(record.Settings)
	}
	s.warnIfRestricted(record.Settings)
	return s, nil
}

// findDeployed reads the deployed stack with the credentials of the environment, or after a denial with the CDK's lookup
// role. direct reports that the environment's credentials work, and were not denied.
func (s *settings) findDeployed(ctx context.Context, cdkContext map[string]any, to target) (record awsstack.Record, direct bool, err error) {
	cfg, err := to.loadConfig(ctx)
	if err != nil {
		return record, false, err
	}
	if cdkContext[deployingKey] == nil { // with a time limit, `make deploy` would fail on a slow network
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readTimeout)
		defer cancel()
	}
	caller, err := to.signIn(ctx, cfg)
	if err != nil {
		return record, false, err
	}
	record, directErr := s.readDeployed(ctx, cfg)
	if !awsstack.HasCode(directErr, "AccessDenied") {
		return record, true, directErr
	}
	qualifier, _ := cdkContext[qualifierKey].(string)
	lookup, err := assumeLookupRole(ctx, cfg, caller, qualifier)
	if err != nil {
		return record, false, errors.Join(directErr, err)
	}
	record, err = s.readDeployed(ctx, lookup)
	return record, false, err
}

// checkDeployed refuses a downgrade, and a deployment without a setting that the deployed stack has.
func (s *settings) checkDeployed(record awsstack.Record, cdkContext map[string]any, version string) error {
	if fmt.Sprint(cdkContext[downgradeKey]) != "true" {
		if err := checkVersion(record.Version, version); err != nil {
			return err
		}
	}
	return s.checkNamed(record.Settings)
}

func (s *settings) warnUnread(why error) {
	warning := fmt.Sprintf("settings of the deployed stack may revert, because it cannot be read: %v\n"+
		`That includes closed admission and the brake, unless they are in the "context" in cdk.json.`, why)
	if os.Getenv("AWS_PROFILE") == "" && !errors.Is(why, errNeedsMFA) {
		warning += " If you use a profile without mfa_serial, name it in AWS_PROFILE, because --profile does not reach this app."
	}
	s.warnings = append(s.warnings, warning)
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
		`To keep them, add them to the "context" in cdk.json. To revert one, name it with an empty value: make deploy ARGS="-c blindpost:NAME="`,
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
