package sqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/internal/util/panics"
	"blindpost/shared/base/backoff"
)

// Message is one message of a queue.
type Message struct {
	// ID is the same on every delivery.
	ID   string
	Body string
	// Group is the message group, "" on a standard queue.
	Group string
	// Attempt counts the deliveries from 1, including those in which the message was not
	// run because one before it in its group failed.
	Attempt int
	// Last is set on the final run within a delivery, once Attempt has reached
	// ConsumerOptions.MaxAttempts. Without MaxAttempts it is always false.
	Last bool
	// Overtakes says that an earlier message of the group has failed, and will run again after this one.
	Overtakes bool
	// Followed says that the batch has a later message of the group. If the invocation dies, SQS delivers this message
	// again although the later one may have run.
	Followed bool

	receipt string
	sent    time.Time     // by the clock of SQS
	pause   time.Duration // until the next delivery, if its handler has asked for one
}

// ConsumerOptions are the settings of a Consumer.
type ConsumerOptions struct {
	// QueueURL is the queue of the events. If it is empty, failed messages are delivered
	// again after the visibility timeout of the queue instead of Backoff.
	QueueURL string
	// Backoff is the pause after a failed attempt, counting from 1. The default doubles
	// from one second to five minutes, less a random part of up to a half.
	Backoff func(attempt int) time.Duration
	// Random supplies the jitter for those pauses, in [0, 1). Default is math/rand/v2.
	Random func() float64
	// MaxAttempts is the delivery from which a message that fails no longer blocks its group; 0
	// means never. SQS counts the messages behind it as received each time too, and would
	// eventually move them to the dead-letter queue with it, although they never ran. From this
	// delivery on a message gets lastRuns runs, because it may never have run before.
	MaxAttempts int
	// GiveUp, if set, is called for a message whose last run has failed. If it reports true, the
	// message is deleted, and the rest of its group runs in the next delivery. If it reports false,
	// the message is delivered again and the rest overtakes it. After an error the rest waits.
	// It is called only for a message that had at least half of the delivery's time to itself.
	// With GiveUp, the redrive policy must allow more deliveries than MaxAttempts, at least one
	// more for each message of a batch.
	GiveUp func(context.Context, Message) (bool, error)
	Log    *slog.Logger
}

// deadlineMargin is how much earlier the handlers' deadline is than the invocation's. Lambda kills the function at its
// deadline, and the consumer must report the failures before that.
const deadlineMargin = 2 * time.Second

// Consumer runs the messages of an event.
type Consumer struct {
	client func(context.Context) (API, error)
	o      ConsumerOptions
}

// NewConsumer makes a consumer. client is called when the first message fails.
func NewConsumer(client func(context.Context) (API, error), o ConsumerOptions) *Consumer {
	if o.Random == nil {
		o.Random = rand.Float64
	}
	if o.Backoff == nil {
		o.Backoff = func(attempt int) time.Duration {
			d := backoff.After(attempt, time.Second, 5*time.Minute)
			return d - time.Duration(o.Random()*float64(d/2))
		}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Consumer{client: client, o: o}
}

// maxVisibility is the longest visibility timeout that SQS accepts.
const maxVisibility = 12 * time.Hour

var errNotRun = errors.New("an earlier message in the group failed")

// Consume runs the handler for each message and reports those that failed; the event
// source must have ReportBatchItemFailures. Messages of one message group run one after
// another. When one fails, Consume does not run the rest of its group and reports it as
// failed too: otherwise SQS would deliver the failed message after them. (For the exceptions
// see MaxAttempts and GiveUp.) All other messages run in parallel. A panic is a
// failure.
func (c *Consumer) Consume(ctx context.Context, e events.SQSEvent, handle func(context.Context, Message) error) events.SQSEventResponse {
	run := ctx
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		run, cancel = context.WithDeadline(ctx, end.Add(-deadlineMargin))
		defer cancel()
	}
	failed := make([]error, len(e.Records))
	for i := range failed {
		failed[i] = errNotRun
	}
	var wg sync.WaitGroup
	for _, indices := range byGroup(e.Records) {
		wg.Go(func() { c.runGroup(run, e.Records, indices, failed, handle) })
	}
	wg.Wait()
	res := events.SQSEventResponse{BatchItemFailures: []events.SQSBatchItemFailure{}}
	var again []Message
	for i, err := range failed {
		if err != nil {
			m := messageOf(e.Records[i])
			m.pause = pauseOf(err)
			res.BatchItemFailures = append(res.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: m.ID})
			again = append(again, m)
		}
	}
	c.postpone(ctx, again)
	return res
}

// runGroup runs the records of one group in order, and stores the result of each in failed.
func (c *Consumer) runGroup(ctx context.Context, records []events.SQSMessage, indices []int, failed []error, handle func(context.Context, Message) error) {
	overtakes := false
	fairTime := timeLeft(ctx) / 2
	for n, i := range indices {
		if ctx.Err() != nil {
			return // a message that has not run must not be given up
		}
		m := messageOf(records[i])
		m.Overtakes = overtakes
		m.Followed = n < len(indices)-1
		if c.o.MaxAttempts == 0 || m.Attempt < c.o.MaxAttempts || m.alone() {
			failed[i] = c.attempt(ctx, m, handle)
			if failed[i] != nil {
				return
			}
			continue
		}
		share := c.shareOf(timeLeft(ctx), len(indices)-n)
		isRushed := c.o.GiveUp != nil && share < fairTime
		if isRushed && !overtakes {
			failed[i] = earlyError{time.Second} // it is the first of the next delivery
			return
		}
		failed[i] = c.lastChance(ctx, m, share, handle)
		if failed[i] == nil {
			continue
		}
		if isRushed {
			return // an earlier message has taken its time, so the failure may not be its own
		}
		givenUp, err := c.giveUp(ctx, m)
		if err != nil {
			c.o.Log.WarnContext(ctx, "failed to give up on a message", "message", m.ID, "error", err)
			return
		}
		if givenUp {
			// SQS deletes the message only when this invocation has returned. If the rest ran now
			// and the function then died, the message would run again after them.
			failed[i] = nil
			for _, rest := range indices[n+1:] {
				failed[rest] = earlyError{time.Second}
			}
			return
		}
		overtakes = true
	}
}

// byGroup returns the indices of the records of each group; a record without a group is
// alone.
func byGroup(records []events.SQSMessage) [][]int {
	var out [][]int
	at := make(map[string]int)
	for i, r := range records {
		group := r.Attributes["MessageGroupId"]
		if n, ok := at[group]; ok && group != "" {
			out[n] = append(out[n], i)
			continue
		}
		at[group] = len(out)
		out = append(out, []int{i})
	}
	return out
}

func messageOf(r events.SQSMessage) Message {
	sent, _ := strconv.ParseInt(r.Attributes["SentTimestamp"], 10, 64) // without it, our clock decides
	return Message{
		ID: r.MessageId, Body: r.Body, Group: r.Attributes["MessageGroupId"],
		Attempt: attemptOf(r.Attributes), receipt: r.ReceiptHandle, sent: fromMilliseconds(sent),
	}
}

func (c *Consumer) attempt(ctx context.Context, m Message, handle func(context.Context, Message) error) (err error) {
	if err := ctx.Err(); err != nil {
		return err // no time left
	}
	defer panics.Recover(&err, func(v any) {
		panics.Log(ctx, c.o.Log, "handler panicked", v, "message", m.ID, "attempt", m.Attempt)
	})
	if err = handle(ctx, m); err != nil && pauseOf(err) == 0 {
		c.o.Log.WarnContext(ctx, "message failed", "message", m.ID, "attempt", m.Attempt, "error", err)
	}
	return err
}

// postpone makes SQS deliver failed messages again after their pause. All messages of a
// group get the pause of the first, because SQS delivers none of a group while one of
// them is in flight. If postpone fails, they come back after the visibility timeout.
// SQS accepts at most 10 messages in one call.
func (c *Consumer) postpone(ctx context.Context, failed []Message) {
	if c.o.QueueURL == "" || len(failed) == 0 {
		return
	}
	client, err := c.client(ctx)
	pauses := make(map[string]time.Duration)
	for start := 0; start < len(failed) && err == nil; start += 10 {
		var in []types.ChangeMessageVisibilityBatchRequestEntry
		for i, m := range failed[start:min(start+10, len(failed))] {
			d, ok := pauses[m.Group]
			if !ok || m.Group == "" {
				// At least one second, because the SDK would omit a value of 0.
				d = min(max(time.Second, cmp.Or(m.pause, c.o.Backoff(m.Attempt)).Round(time.Second)), maxVisibility)
				pauses[m.Group] = d
			}
			id := fmt.Sprint(i)
			in = append(in, types.ChangeMessageVisibilityBatchRequestEntry{
				Id: &id, ReceiptHandle: &m.receipt, VisibilityTimeout: int32(d / time.Second),
			})
		}
		err = c.hide(ctx, client, in)
	}
	if err != nil {
		c.o.Log.WarnContext(ctx, "failed to postpone messages", "messages", len(failed), "error", err)
	}
}
