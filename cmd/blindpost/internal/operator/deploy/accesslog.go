//go:build !noaws

package deploy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/internal/awsstack"
)

const (
	accessLogAttempts = 4
	accessLogPause    = 10 * time.Second
)

// createWithLoggingRole creates a stack that sets the region's logging role. API Gateway refuses an access log until that
// role is in force, and a creation that failed would delete the role again. So the log comes with an update, which can be repeated.
func (t *target) createWithLoggingRole(ctx context.Context, template string) error {
	first, err := awsstack.WithoutAccessLog(template)
	if err != nil {
		return err
	}
	if err := t.create(ctx, first); err != nil {
		return err
	}
	t.printf("Turning on the access log, which needs the new logging role.")
	if err := t.addAccessLog(ctx, template); err != nil {
		return fmt.Errorf("the stack is created, but its access log is not on: %w", err)
	}
	return nil
}

func (t *target) addAccessLog(ctx context.Context, template string) error {
	for attempt := 1; ; attempt++ {
		s, err := t.describe(ctx, t.name)
		if err != nil {
			return failure("read "+t.String(), err)
		}
		err = t.update(ctx, &deployed{Stack: s}, template)
		failed, ok := errors.AsType[*changeError](err)
		if !ok || failed.status != types.StackStatusUpdateRollbackComplete || attempt == accessLogAttempts {
			return err
		}
		t.printf("API Gateway has not taken the access log yet. Trying again in %s.", accessLogPause)
		select {
		case <-time.After(accessLogPause):
		case <-ctx.Done():
			return err
		}
	}
}
