//go:build !noaws

package deploy

import (
	"cmp"
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/stack"
	"blindpost/shared/settings"
)

// signedIn is the part of a Session that a program without AWS lacks.
type signedIn struct{ login awsstack.Account }

var errNoRegion = stack.ErrNoRegion

// SignIn checks the options, the region and the credentials, and looks for the stack. It changes nothing.
func SignIn(ctx context.Context, e cli.Env, o Options) (*Session, error) {
	s, err := newSession(ctx, e, o)
	if err != nil {
		return nil, explained{err}
	}
	return s, nil
}

func newSession(ctx context.Context, e cli.Env, o Options) (*Session, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	t, err := connect(ctx, e, o)
	if err != nil {
		return nil, err
	}
	d, err := t.find(ctx)
	if err != nil {
		return nil, t.withRegion(t.withOtherWayIn(err, o.Admit))
	}
	if d != nil && d.StackStatus == types.StackStatusReviewInProgress {
		return nil, t.inReview()
	}
	s := &Session{Account: t.account, Region: t.region, signedIn: signedIn{t.login}}
	if d != nil && d.isCDKRelay() {
		if s.CDK, err = t.useCDKRelay(d, o); err != nil {
			return nil, t.withRegion(err)
		}
	}
	if d != nil && !onlyDeletable(d.StackStatus) && d.StackStatus != types.StackStatusDeleteInProgress {
		s.RelayURL = d.output("ApiUrl")
	}
	return s, nil
}

func connect(ctx context.Context, e cli.Env, o Options) (*target, error) {
	login, err := o.signIn(ctx, e)
	if err != nil {
		return nil, err
	}
	return &target{
		env:           e,
		name:          cmp.Or(o.Stack, settings.StackName.Default),
		account:       login.ID,
		region:        login.Config.Region,
		profile:       o.Profile,
		version:       cli.BuildInfo().Version,
		confirm:       o.Confirm,
		skipStuck:     o.SkipStuck,
		verifyTimeout: cmp.Or(o.VerifyTimeout, defaultVerifyTimeout),
		poll:          2 * time.Second,
		login:         login,
		stacks:        cloudformation.NewFromConfig(login.Config),
		tables:        dynamodb.NewFromConfig(login.Config),
		buckets:       s3.NewFromConfig(login.Config),
	}, nil
}

func (o Options) signIn(ctx context.Context, e cli.Env) (awsstack.Account, error) {
	if o.Session != nil {
		return o.Session.login, nil
	}
	login := awsstack.Login{Region: o.Region, Profile: o.Profile, MFACode: o.MFACode}
	if login.MFACode == nil {
		login.MFACode = awsstack.Prompt(e.Stdin, e.Stderr)
	}
	return awsstack.SignIn(ctx, login)
}
