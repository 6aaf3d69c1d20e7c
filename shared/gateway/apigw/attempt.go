package apigw

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// retryTime is how long an action is retried while API Gateway throttles, fails, or answers that the peer reads too
// slowly. It is short, because the sender of the frame waits.
const retryTime = 3 * time.Second

// minAttempts is how many attempts fit into retryTime if each of them hangs.
const minAttempts = 2

// noAnswerError says that an attempt took too long. It does not unwrap to a context
// error, because the context of the caller has not ended.
type noAnswerError struct{ after time.Duration }

func (e *noAnswerError) Error() string { return fmt.Sprintf("no answer within %v", e.after) }

// attempt calls do once, with a timeout. An attempt that hangs must leave time for the next, and
// must end before Lambda kills the function.
func (f *Front) attempt(ctx context.Context, do func(context.Context) error) error {
	limit := retryTime / minAttempts
	try, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := do(try)
	if err != nil && ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return &noAnswerError{limit}
	}
	return err
}
