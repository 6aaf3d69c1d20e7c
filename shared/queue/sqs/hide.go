package sqs

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/shared/base/backoff"
)

// The retries of hide are brief, because every message group of the batch waits for them.
const (
	hideRetries  = 3
	hidePause    = 50 * time.Millisecond // before the first retry; later pauses double
	hideRetryFor = time.Second
)

type visibilityChange = types.ChangeMessageVisibilityBatchRequestEntry

// hide sets the visibility timeouts of up to 10 messages. It retries, because a message that should come back in
// a second would otherwise stay hidden for minutes, and the SDK does not retry single entries of a batch.
func (c *Consumer) hide(ctx context.Context, client API, changes []visibilityChange) error {
	changes, err := c.tryHide(ctx, client, changes)
	if len(changes) == 0 {
		return nil
	}
	ctx, cancel := shortened(ctx, timeLeft(ctx)/2) // the invocation must still report its failures
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, hideRetryFor)
	defer stop()
	for n := 1; n <= hideRetries && len(changes) > 0; n++ {
		if backoff.Sleep(ctx, backoff.After(n, hidePause, hideRetryFor)) != nil {
			break
		}
		changes, err = c.tryHide(ctx, client, changes)
	}
	return err
}

// tryHide calls SQS once, and returns the changes for which a retry may help.
func (c *Consumer) tryHide(ctx context.Context, client API, changes []visibilityChange) (again []visibilityChange, _ error) {
	out, err := client.ChangeMessageVisibilityBatch(ctx, &awssqs.ChangeMessageVisibilityBatchInput{
		QueueUrl: &c.o.QueueURL, Entries: changes,
	})
	if err != nil {
		return changes, err
	}
	if len(out.Failed) > 0 {
		c.o.Log.WarnContext(ctx, "failed to postpone messages", "messages", len(out.Failed), "error", aws.ToString(out.Failed[0].Code))
	}
	for _, change := range changes {
		failedInSQS := func(f types.BatchResultErrorEntry) bool { return !f.SenderFault && aws.ToString(f.Id) == *change.Id }
		if slices.ContainsFunc(out.Failed, failedInSQS) {
			again = append(again, change)
		}
	}
	return again, nil
}
