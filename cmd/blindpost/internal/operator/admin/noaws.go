//go:build noaws

package admin

import (
	"context"
	"io"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/relay/admin"
	"blindpost/shared/table/move"
)

func openStack(context.Context, string, io.Writer) (*admin.Admin, error) { return nil, cli.ErrNoAWS }

func openTable(context.Context, string, func() time.Time) (move.Store, error) {
	return nil, cli.ErrNoAWS
}

func stackTrail(context.Context, adminCall) error { return cli.ErrNoAWS }
