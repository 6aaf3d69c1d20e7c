//go:build !noaws

package admin

import (
	"context"
	"io"
	"log/slog"
	"time"

	"blindpost/internal/aws/operator"
	"blindpost/shared/relay/admin"
	"blindpost/shared/table/move"
)

// openStack opens the relay of a stack on AWS.
func openStack(ctx context.Context, name string, warnings io.Writer) (*admin.Admin, error) {
	return operator.Admin(ctx, name, slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

// openTable opens a table of DynamoDB.
func openTable(ctx context.Context, name string, now func() time.Time) (move.Store, error) {
	return operator.Table(ctx, name, now)
}
