package sqs

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/shared/queue"
)

// maxBatch is the most messages that SQS takes in one request.
const maxBatch = 10

var _ queue.Batcher = (*Queue)(nil)

// SendBatch implements queue.Batcher. Jobs that share a queue share a request. It is meant for a few small jobs, because
// SQS takes at most 1 MiB in a batch.
func (q *Queue) SendBatch(ctx context.Context, jobs ...queue.Job) error {
	byQueue := map[string][]*awssqs.SendMessageInput{}
	for _, j := range jobs {
		in, err := q.messageFor(j, until(j.At, q.o.Now()))
		if err != nil {
			return err
		}
		byQueue[*in.QueueUrl] = append(byQueue[*in.QueueUrl], in)
	}
	for _, url := range []string{q.o.Standard, q.o.FIFO} {
		for batch := range slices.Chunk(byQueue[url], maxBatch) {
			if err := q.sendTogether(ctx, batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// sendTogether sends messages to one queue.
func (q *Queue) sendTogether(ctx context.Context, batch []*awssqs.SendMessageInput) error {
	if len(batch) == 1 {
		return q.send(ctx, batch[0])
	}
	in := &awssqs.SendMessageBatchInput{QueueUrl: batch[0].QueueUrl}
	for i, m := range batch {
		in.Entries = append(in.Entries, types.SendMessageBatchRequestEntry{
			Id: new(strconv.Itoa(i)), MessageBody: m.MessageBody, DelaySeconds: m.DelaySeconds,
			MessageGroupId: m.MessageGroupId, MessageDeduplicationId: m.MessageDeduplicationId,
		})
	}
	client, err := q.client(ctx)
	if err != nil {
		return fmt.Errorf("failed to send a batch: %w", err)
	}
	out, err := client.SendMessageBatch(ctx, in)
	if err != nil {
		return fmt.Errorf("failed to send a batch: %w", err)
	}
	// SQS answers 200 also if it has refused some of the messages, and the SDK does not retry those. So each gets a
	// request of its own.
	for i, entry := range in.Entries {
		isThis := func(r types.SendMessageBatchResultEntry) bool { return aws.ToString(r.Id) == *entry.Id }
		if slices.ContainsFunc(out.Successful, isThis) {
			continue
		}
		if err := q.send(ctx, batch[i]); err != nil {
			return err
		}
	}
	return nil
}
