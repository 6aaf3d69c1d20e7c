package sqs

import (
	"context"
	"errors"
	"strings"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/shared/queue"
)

// Without a standard queue, delayed jobs and jobs without a group travel through the FIFO queue, each alone in
// its own message group. A FIFO queue cannot delay a single message. So a delayed job is delivered at once,
// and the consumer hides it until it is due by setting its visibility timeout.

const (
	// alonePrefix starts the name of a FIFO message group that holds a single job. Such a job
	// blocks no other while it waits or fails.
	alonePrefix = "job:"
	// maxHidden is the longest that one message is hidden. It is far below the queue's retention period.
	maxHidden = time.Hour
)

// earlyError asks the consumer to have a message redelivered after wait. It does not count as a failure.
type earlyError struct{ wait time.Duration }

func (earlyError) Error() string { return "the job is not due yet" }

// pauseOf is the time that an earlyError asks for, 0 for any other error.
func pauseOf(err error) time.Duration {
	early, _ := errors.AsType[earlyError](err)
	return early.wait
}

// alone reports whether m is the only job in its message group.
func (m Message) alone() bool { return strings.HasPrefix(m.Group, alonePrefix) }

// aloneMessage makes a job a message of the FIFO queue, in a group of its own. The parameter left is the job's
// remaining delay. It counts from the SQS timestamp since, or from now if that is zero.
func (q *Queue) aloneMessage(j queue.Job, left time.Duration, since time.Time) (*awssqs.SendMessageInput, error) {
	body, err := encodeJob(j, left, since)
	if err != nil {
		return nil, err
	}
	id := q.o.NewID()
	return q.orderedMessage(alonePrefix+id, id, body), nil
}

// waitAlone postpones a job that is not due yet. wait is the delay that remains now, and left is the delay
// that remained when m was sent.
//
// A message is hidden only once. If it arrives early again, either the wait is long, or Lambda
// throttled the first delivery, or our clock was set back. Sending a new message handles all three
// cases: its receive count starts again, and its SQS timestamp shows how much of the wait has
// passed.
func (q *Queue) waitAlone(ctx context.Context, m Message, j queue.Job, wait, left time.Duration) error {
	if m.Attempt > 1 {
		in, err := q.aloneMessage(j, left, m.sent)
		if err != nil {
			return err
		}
		return q.send(ctx, in)
	}
	return earlyError{(min(wait, maxHidden) + time.Second - 1).Truncate(time.Second)}
}
