package sqs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/shared/queue"
)

// API is the part of *sqs.Client that this package uses.
type API interface {
	SendMessage(context.Context, *awssqs.SendMessageInput, ...func(*awssqs.Options)) (*awssqs.SendMessageOutput, error)
	SendMessageBatch(context.Context, *awssqs.SendMessageBatchInput, ...func(*awssqs.Options)) (*awssqs.SendMessageBatchOutput, error)
	ChangeMessageVisibilityBatch(context.Context, *awssqs.ChangeMessageVisibilityBatchInput, ...func(*awssqs.Options)) (*awssqs.ChangeMessageVisibilityBatchOutput, error)
}

var _ API = (*awssqs.Client)(nil)

const (
	// maxDelay is the longest delay of SQS.
	maxDelay = 900 * time.Second
	// maxGroup is the longest message group.
	maxGroup = 128
)

// Options are the settings of a Queue.
type Options struct {
	// Standard and FIFO are the URLs of the two queues; one of them may be empty.
	Standard string
	FIFO     string
	// GroupID maps a group to its message group. Default is the group itself. A message
	// group that SQS does not accept is replaced by its hash.
	GroupID func(group string) string
	// Now is the clock. Default is time.Now.
	Now func() time.Time
	// NewID makes ids. No two within five minutes may be equal, even in different
	// processes. Required with FIFO.
	NewID func() string
}

// Queue sends jobs to SQS.
type Queue struct {
	client func(context.Context) (API, error)
	o      Options
}

var _ queue.Queue = (*Queue)(nil)

// New makes a queue. client is called when the first message is sent.
func New(client func(context.Context) (API, error), o Options) *Queue {
	if o.GroupID == nil {
		o.GroupID = func(group string) string { return group }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Queue{client: client, o: o}
}

// Send implements queue.Queue.
func (q *Queue) Send(ctx context.Context, j queue.Job) error {
	return q.sendIn(ctx, j, until(j.At, q.o.Now()))
}

// sendIn sends a job that is to run after a time.
func (q *Queue) sendIn(ctx context.Context, j queue.Job, wait time.Duration) error {
	in, err := q.messageFor(j, wait)
	if err != nil {
		return err
	}
	return q.send(ctx, in)
}

// messageFor chooses the queue and the message group of a job that is to run after a time.
func (q *Queue) messageFor(j queue.Job, wait time.Duration) (*awssqs.SendMessageInput, error) {
	if j.Kind == "" {
		return nil, errors.New("failed to send a job: it has no kind")
	}
	if q.o.Standard == "" && (j.Group == "" || wait > 0) {
		return q.aloneMessage(j, wait, time.Time{})
	}
	delay := delayOf(wait)
	body, err := encodeJob(j, max(0, wait-time.Duration(delay)*time.Second), time.Time{})
	if err != nil {
		return nil, err
	}
	if j.Group != "" && delay == 0 && q.o.FIFO != "" {
		group := q.o.GroupID(j.Group)
		id := q.o.NewID()
		if j.Once {
			id = groupID(j.Kind + "/" + j.Group) // same rules as for a group
		}
		return q.orderedMessage(group, id, body), nil
	}
	return &awssqs.SendMessageInput{QueueUrl: &q.o.Standard, MessageBody: &body, DelaySeconds: delay}, nil
}

// SendOrdered puts a message into the FIFO queue, at the end of a message group.
func (q *Queue) SendOrdered(ctx context.Context, group, body string) error {
	return q.send(ctx, q.orderedMessage(group, q.o.NewID(), body))
}

func (q *Queue) orderedMessage(group, id, body string) *awssqs.SendMessageInput {
	group = groupID(group)
	return &awssqs.SendMessageInput{QueueUrl: &q.o.FIFO, MessageBody: &body, MessageGroupId: &group, MessageDeduplicationId: &id}
}

func (q *Queue) send(ctx context.Context, in *awssqs.SendMessageInput) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("failed to send a message: %w", err)
	}
	client, err := q.client(ctx)
	if err != nil {
		return fmt.Errorf("failed to send a message: %w", err)
	}
	if _, err := client.SendMessage(ctx, in); err != nil {
		return fmt.Errorf("failed to send a message: %w", err)
	}
	return nil
}

// Run returns a message handler for a Consumer. It passes jobs that are due to next, and postpones
// the others.
func (q *Queue) Run(next queue.Handler) func(context.Context, Message) error {
	return func(ctx context.Context, m Message) error {
		j, left, err := decodeJob(m)
		if err != nil {
			return err
		}
		ordered := m.Group != "" && !m.alone()
		wait := min(left, until(j.At, q.o.Now()))
		if wait > 0 && m.alone() && q.o.Standard == "" {
			return q.waitAlone(ctx, m, j, wait, left)
		}
		misplaced := (j.Group != "" && !ordered && q.o.FIFO != "") || (m.alone() && q.o.Standard != "")
		if wait > 0 || misplaced {
			return q.sendIn(ctx, j, wait)
		}
		j.Attempt = m.Attempt
		if m.alone() && !j.At.IsZero() && left > 0 {
			j.Attempt = max(1, m.Attempt-1) // the first delivery has only hidden it
		}
		return next(ctx, j)
	}
}

// until is how long it is until a time; 0 if that has passed.
func until(at, now time.Time) time.Duration {
	if at.IsZero() {
		return 0
	}
	return max(0, at.Sub(now))
}

// delayOf is a wait in whole seconds, rounded up, at most maxDelay.
func delayOf(wait time.Duration) int32 {
	return int32((min(wait, maxDelay) + time.Second - 1) / time.Second)
}

// groupID is a message group that SQS accepts: 1 to 128 letters, digits and punctuation
// marks of ASCII. It replaces any other by its hash.
func groupID(group string) string {
	ok := group != "" && len(group) <= maxGroup
	for i := 0; ok && i < len(group); i++ {
		ok = group[i] > ' ' && group[i] <= '~'
	}
	if ok {
		return group
	}
	sum := sha256.Sum256([]byte(group))
	return "sha256:" + hex.EncodeToString(sum[:])
}

func milliseconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	// Rounded up, so that the job does not run early.
	return t.Add(time.Millisecond - time.Nanosecond).UnixMilli()
}

func fromMilliseconds(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// attemptOf reads the number of times that a message was received.
func attemptOf(attributes map[string]string) int {
	n, err := strconv.Atoi(attributes["ApproximateReceiveCount"])
	if err != nil || n < 1 {
		return 1
	}
	return n
}
