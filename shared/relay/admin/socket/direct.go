package socket

import (
	"context"
	"encoding/json"
	"fmt"

	"blindpost/shared/relay/admin"
)

// Direct answers as the socket does, from an Admin in this process.
type Direct struct{ Admin *admin.Admin }

// Do is like Client.Do. An operation that changes something runs to completion, even if ctx is cancelled.
func (d Direct) Do(ctx context.Context, name string, r admin.Request, answer any) error {
	if !unlogged[name] {
		ctx = context.WithoutCancel(ctx)
	}
	got, err := operations[name](ctx, d.Admin, r)
	if err != nil {
		return err
	}
	text, err := json.Marshal(got)
	if err != nil {
		return fmt.Errorf("failed to encode an answer: %w", err)
	}
	return json.Unmarshal(text, answer)
}
