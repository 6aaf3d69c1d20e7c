// Package credprocess runs the credential_process of an AWS profile, which may prompt on the terminal. When the SDK gives
// up on such a process, it kills only the shell around it, and the prompt then takes the answer to the next question.
package credprocess

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"golang.org/x/term"

	"blindpost/internal/aws/awsconfig"
)

// timeout leaves a person the time to answer a prompt.
const timeout = time.Minute

// Profile returns the profile of cfg if its credentials come from a process, directly or through source_profile.
// Otherwise it returns nil.
func Profile(cfg aws.Config) *config.SharedConfig {
	provider, ok := cfg.Credentials.(aws.CredentialProviderSource)
	if !ok || !slices.Contains(provider.ProviderSources(), aws.CredentialSourceProcess) {
		return nil
	}
	for _, source := range cfg.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			return &profile
		}
	}
	return nil
}

// Resolve runs the process of a [Profile] once, and returns the profile's credentials. It does not call AWS: the roles
// of the profile are assumed on first use, and so within the time limit of that call.
func Resolve(ctx context.Context, cfg aws.Config, profile *config.SharedConfig) (aws.CredentialsProvider, error) {
	var err error
	if profile.Source != nil {
		cfg.Credentials, err = Resolve(ctx, cfg, profile.Source)
	} else {
		cfg.Credentials, err = run(ctx, profile.CredentialProcess)
	}
	if err != nil || profile.RoleARN == "" {
		return cfg.Credentials, err
	}
	role := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), profile.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = profile.RoleSessionName
		if profile.ExternalID != "" {
			o.ExternalID = &profile.ExternalID
		}
	})
	return aws.NewCredentialsCache(role), nil
}

func run(ctx context.Context, command string) (aws.CredentialsProvider, error) {
	restoreTerminal := saveTerminal()
	defer restoreTerminal()
	var killErr error
	builder := processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		cmd, err := processcreds.DefaultNewCommandBuilder{Args: []string{command}}.NewCommand(ctx)
		if err != nil {
			return nil, err
		}
		cmd.Cancel = func() error {
			killErr = killTree(cmd.Process)
			return killErr
		}
		cmd.WaitDelay = 5 * time.Second // a daemon that the process has started may keep its output open
		return cmd, nil
	})
	value, err := processcreds.NewProviderCommand(builder, func(o *processcreds.Options) { o.Timeout = timeout }).Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to get credentials: %w", errors.Join(awsconfig.Redact(err), killErr))
	}
	return credentials.StaticCredentialsProvider{Value: value}, nil
}

// saveTerminal returns a function that restores the modes of the terminal, if there is one. A prompt for a password turns
// the echo off, and cannot turn it on again once it is killed.
func saveTerminal() (restore func()) {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return func() {}
	}
	fd := int(tty.Fd())
	before, _ := term.GetState(fd)
	return func() {
		defer tty.Close()
		after, _ := term.GetState(fd)
		// Setting the modes suspends a background job, so unchanged modes are left alone.
		if before != nil && after != nil && *before != *after {
			_ = term.Restore(fd, before)
		}
	}
}
