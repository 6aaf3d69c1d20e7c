// Package awsconfig loads the AWS configuration so that no error holds a key. The SDK quotes the whole output of a
// credential_process that it cannot parse.
package awsconfig

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

var errMalformed = errors.New("the credential_process must print one JSON object in AWS's format. Its output is not shown, because it may hold a secret")

// Load is [config.LoadDefaultConfig] with credentials whose errors pass through [Redact].
func Load(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	cfg, err := config.LoadDefaultConfig(ctx, options...)
	cache, ok := cfg.Credentials.(*aws.CredentialsCache)
	if ok && slices.Contains(cache.ProviderSources(), aws.CredentialSourceProcess) {
		cfg.Credentials = aws.NewCredentialsCache(redactingCache{cache}) // callers may assert the SDK's type
	}
	return cfg, err
}

type redactingCache struct{ *aws.CredentialsCache }

func (c redactingCache) Retrieve(ctx context.Context) (aws.Credentials, error) {
	c.Invalidate() // the outer cache decides when to refresh
	value, err := c.CredentialsCache.Retrieve(ctx)
	return value, Redact(err)
}

// Redact replaces an error that quotes the output of a credential_process, and returns any other as it is.
func Redact(err error) error {
	failure, ok := errors.AsType[*processcreds.ProviderError](err)
	// The SDK has no type for this case. The parser's own error is dropped too, because it can quote a value.
	if ok && strings.HasPrefix(failure.Err.Error(), "parse failed") {
		return &processcreds.ProviderError{Err: errMalformed}
	}
	return err
}
