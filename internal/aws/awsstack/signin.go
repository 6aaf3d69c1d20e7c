package awsstack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"

	"blindpost/internal/aws/awsconfig"
	"blindpost/internal/aws/stack"
	"blindpost/internal/util/shellquote"
)

// Login says which credentials to use, and where. Empty fields leave the choice to the environment.
type Login struct {
	Region, Profile string
	// MFACode asks the user, if the profile has an mfa_serial.
	MFACode func(question string) (string, error)
}

// Account is a region of an account, with credentials that AWS has accepted.
type Account struct {
	Config    aws.Config
	ID        string
	Principal string // ARN of the user or the role's session
}

var (
	regionName = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+)+-\d+$`)
	mfaCode    = regexp.MustCompile(`^\d{6}$`)
)

// SignIn checks the region and the credentials, and says what to do if they do not work. Without a region the error is
// [stack.ErrNoRegion].
func SignIn(ctx context.Context, l Login) (Account, error) {
	cfg, err := awsconfig.Load(ctx,
		config.WithRegion(l.Region),
		config.WithSharedConfigProfile(l.Profile),
		config.WithAssumeRoleCredentialOptions(l.askForCode),
		config.WithLogger(logging.Nop{}), // the SDK would write its own warnings between our lines
	)
	if missing, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok {
		return Account{}, fmt.Errorf("there is no AWS profile %s. `aws configure list-profiles` lists yours", missing.Profile)
	}
	switch {
	case err != nil:
		return Account{}, fmt.Errorf("failed to load the AWS configuration: %w", err)
	case cfg.Region == "":
		return Account{}, fmt.Errorf("%w, or pass --region", stack.ErrNoRegion)
	case cfg.BaseEndpoint == nil && !regionName.MatchString(cfg.Region):
		return Account{}, fmt.Errorf("the region must be a name such as eu-central-1, and %q is not", cfg.Region)
	}
	if _, err := cfg.Credentials.Retrieve(ctx); err != nil {
		return Account{}, l.explainCredentials(cfg, err)
	}
	caller, err := sts.NewFromConfig(cfg).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return Account{}, explainRefusal(cfg.Region, err)
	}
	return Account{Config: cfg, ID: aws.ToString(caller.Account), Principal: aws.ToString(caller.Arn)}, nil
}

// codeError is a failure to get an MFA code, which the SDK wraps in errors of its own.
type codeError struct{ error }

func (e codeError) Unwrap() error { return e.error }

func (l Login) askForCode(o *stscreds.AssumeRoleOptions) {
	if o.SerialNumber == nil || l.MFACode == nil {
		return
	}
	// The SDK's 15 minutes may end in the middle of a deployment. Every role allows an hour.
	o.Duration = cmp.Or(o.Duration, time.Hour)
	question := "MFA code for " + *o.SerialNumber + ":"
	o.TokenProvider = func() (string, error) {
		code, err := l.MFACode(question)
		if err != nil {
			return "", codeError{fmt.Errorf("the profile needs an MFA code: %w", err)}
		}
		if !mfaCode.MatchString(code) {
			return "", codeError{errors.New("the MFA code must have six digits")}
		}
		return code, nil
	}
}

// Prompt returns a [Login.MFACode] that asks on out. It reads no further than the end of the line, because other questions
// follow on the same input.
func Prompt(in io.Reader, out io.Writer) func(question string) (string, error) {
	return func(question string) (string, error) {
		fmt.Fprintf(out, "%s ", question)
		var code string
		if _, err := fmt.Fscanln(in, &code); errors.Is(err, io.EOF) {
			fmt.Fprintln(out)
			return "", errors.New("there is none on standard input")
		}
		return code, nil
	}
}

func (l Login) explainCredentials(cfg aws.Config, err error) error {
	if noCode, ok := errors.AsType[codeError](err); ok {
		return noCode
	}
	if _, unreachable := errors.AsType[*net.DNSError](err); unreachable {
		return explainRefusal(cfg.Region, err)
	}
	var sources []aws.CredentialSource
	if provider, ok := cfg.Credentials.(aws.CredentialProviderSource); ok {
		sources = provider.ProviderSources()
	}
	// A role that refuses valid credentials is no reason to log in again.
	lapsed := !HasCode(err, "AccessDenied")
	from := func(source aws.CredentialSource) bool { return lapsed && slices.Contains(sources, source) }
	flag := ""
	if profile := cmp.Or(l.Profile, os.Getenv("AWS_PROFILE")); profile != "" {
		flag = " --profile " + shellquote.Word(profile)
	}
	switch {
	case from(aws.CredentialSourceSSO), from(aws.CredentialSourceSSOLegacy):
		return fmt.Errorf("%w\nThe SSO session has probably ended. Log in again:\n  aws sso login%s", Failure("get credentials", err), flag)
	case from(aws.CredentialSourceLogin):
		// A session is refreshed only in the region of its login, which older versions of the AWS CLI do not record.
		return fmt.Errorf("%w\nThe session has probably ended. Log in again:\n  aws login --region %s%s", Failure("get credentials", err), shellquote.Word(cfg.Region), flag)
	case from(aws.CredentialSourceIMDS): // the SDK's last resort
		return errors.New("there are no AWS credentials. Pass --profile, or set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	return Failure("sign in to AWS", err)
}

func explainRefusal(region string, err error) error {
	failure := Failure("sign in to AWS", err)
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("failed to look up %s. Either AWS has no region %s, or this computer is offline", dns.Name, region)
	}
	switch {
	case HasCode(err, "ExpiredToken"):
		return fmt.Errorf("%w\nThe credentials have expired. Get new ones, and replace AWS_SESSION_TOKEN too if it is set", failure)
	case HasCode(err, "InvalidClientTokenId"):
		return fmt.Errorf("%w\nEither the access key is wrong, or the account has not enabled the region %s", failure, region)
	case HasCode(err, "SignatureDoesNotMatch"):
		return fmt.Errorf("%w\nCheck the secret access key and this computer's clock", failure)
	}
	return failure
}
