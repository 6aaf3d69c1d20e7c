// Package operator opens a deployment on AWS with the caller's credentials, for `blindpost aws`,
// `blindpost admin` and `blindpost migrate`.
package operator

import (
	"context"
	"log/slog"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/aws/admitlist"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/stack"
	"blindpost/shared/relay/admin"
	"blindpost/shared/settings"
	"blindpost/shared/table/dynamo"
)

// Table opens a DynamoDB table.
func Table(ctx context.Context, name string, now func() time.Time) (dynamo.Whole, error) {
	cfg, err := stack.Config(ctx, "")
	if err != nil {
		return dynamo.Whole{}, err
	}
	return dynamo.NewWhole(dynamodb.NewFromConfig(cfg), dynamo.Options{Table: name, Now: now}), nil
}

// Admin is [Stack.Admin] of the stack with this name, with the credentials of the environment. It also
// supports [admin.Admin.Scanned].
func Admin(ctx context.Context, name string, log *slog.Logger) (*admin.Admin, error) {
	clients, err := stack.Connect(ctx, "")
	if err != nil {
		return nil, err
	}
	variables, err := stack.New(clients, name).SweeperVariables(ctx)
	if err != nil {
		return nil, err
	}
	cfg, err := stack.Config(ctx, "")
	if err != nil {
		return nil, err
	}
	if variables[admitlist.Marker] != "" {
		record, _, err := awsstack.Deployed(ctx, cloudformation.NewFromConfig(cfg), name)
		variables[settings.Admitted.Variable()] = record.Settings[settings.Admitted.Name]
		if err != nil {
			log.WarnContext(ctx, "the ids of the setting admitted are left out, because the stack's template cannot be read", "error", err)
		}
	}
	s, err := Open(cfg, variables, log)
	if err != nil {
		return nil, err
	}
	a, err := s.Admin(ctx)
	if err != nil {
		return nil, err
	}
	a.CoreOver = s.app.RelayOver
	return a, nil
}
