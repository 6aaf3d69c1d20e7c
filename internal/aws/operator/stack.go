package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/sweepwatch"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/quota"
	"blindpost/shared/settings"
	"blindpost/shared/table/dynamo"
)

// Stack is the relay of a deployed stack, assembled locally with the settings of its functions.
// This process then acts like one more function: it writes to the table, sends jobs and closes
// connections.
type Stack struct {
	values settings.Values
	app    *wiring.App
	table  dynamo.Whole
}

// Open makes the Stack whose functions have these variables, as Deployment.Variables of package stack returns them.
// It connects to nothing.
func Open(cfg aws.Config, variables map[string]string, log *slog.Logger) (*Stack, error) {
	var environ []string
	for variable, value := range settings.WithCurrentNames(awsstack.CompleteVariables(variables), settings.Variable) {
		// Leave out attestation: its roots are a file that is deployed with the functions, and no
		// device claims its id through this process.
		if variable != settings.KnockRoots.Variable() && variable != settings.KnockAttestation.Variable() {
			environ = append(environ, variable+"="+value)
		}
	}
	v, err := wiring.Load(environ, wiring.Sweeper)
	if err != nil {
		return nil, fmt.Errorf("the stack may be from a different version than this program: %w", err)
	}
	backend := wiring.AWSWith(v, cfg)
	backend.Log = log
	table := dynamo.NewWhole(dynamodb.NewFromConfig(cfg), dynamo.Options{Table: settings.Table.Of(v), Now: backend.Now})
	return &Stack{values: v, app: wiring.New(v, backend), table: table}, nil
}

// Admin returns the admin commands of the stack.
func (s *Stack) Admin(ctx context.Context) (*admin.Admin, error) {
	core, err := s.app.Relay(ctx)
	if err != nil {
		return nil, err
	}
	return admin.New(admin.Options{Core: core, Groups: s.table.Scan, Snapshot: s.table.Scan}), nil
}

// LastBeat reads the sweeper's heartbeat, with one dynamodb:GetItem. It is zero if there is none.
func (s *Stack) LastBeat(ctx context.Context) (time.Time, error) {
	core, err := s.app.Relay(ctx)
	if err != nil {
		return time.Time{}, err
	}
	return core.Uptime.LastBeat(ctx)
}

// SweepFailures reads the sweeper's record of its failures, with one dynamodb:GetItem.
func (s *Stack) SweepFailures(ctx context.Context) (sweepwatch.Failures, error) {
	return sweepwatch.Read(ctx, s.table)
}

// Offenders reads the peers that were lately shut out, with one dynamodb:GetItem.
func (s *Stack) Offenders(ctx context.Context) ([]limit.Offender, error) {
	return limit.ListOffenders(ctx, s.table, time.Now())
}

// IgnoredQuotaRules returns the rules of `admin quota --set` that the functions do not apply, with at most one
// dynamodb:GetItem.
func (s *Stack) IgnoredQuotaRules(ctx context.Context) ([]string, error) {
	core, err := s.app.Relay(ctx)
	if err != nil || !core.Quotas.IgnoresStored() {
		return nil, err
	}
	rules, err := core.Quotas.Load(ctx, core.Table)
	return quota.SplitRules(rules), err
}

// Brake reads the state of the spending brake, with one dynamodb:GetItem.
func (s *Stack) Brake(ctx context.Context) (brake.State, error) {
	b, err := s.app.Brake(ctx)
	if err != nil {
		return brake.State{}, err
	}
	return b.State(ctx)
}

// ReleaseBrake gives the APIs their usual throttles, and starts the day's count anew.
func (s *Stack) ReleaseBrake(ctx context.Context) error {
	if !s.values.IsSet(settings.APIID) {
		return errors.New("the stack is from a version that has no spending brake")
	}
	b, err := s.app.Brake(ctx)
	if err != nil {
		return err
	}
	return b.Release(ctx)
}
