package apigw

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// JobFirst posts the first messages of a connection, those of ConnectResult.First. The
// job may run before $connect has returned; API Gateway then answers that the
// connection is gone. So the job retries while the connection may still open. Its group
// is the connection, so that in an ordered queue it precedes all frames of the
// connection.
const JobFirst = "apigw.first"

type firstBody struct {
	Conn     gateway.Conn   `json:"c"`
	At       int64          `json:"at"` // milliseconds
	Messages []firstMessage `json:"m"`
}

type firstMessage struct {
	Data []byte `json:"d"`
	Text bool   `json:"t,omitempty"`
}

// queueJobs sends the jobs of an accepted connection together: the handler's, and the one for the first messages.
func (a *Adapter) queueJobs(ctx context.Context, e gateway.ConnectEvent, res gateway.ConnectResult) error {
	jobs := res.Jobs
	if len(res.First) > 0 {
		first, err := firstJob(e.Conn, e.At, res.First)
		if err != nil {
			return err
		}
		jobs = append(jobs, first)
	}
	if err := queue.SendBatch(ctx, a.o.Queue, jobs...); err != nil {
		return fmt.Errorf("failed to queue the jobs of a new connection: %w", err)
	}
	return nil
}

// firstJob makes the job. A $connect whose answer was lost is repeated, with the same
// first messages. The job has Once, so that the peer gets them once.
func firstJob(c gateway.Conn, at time.Time, first []gateway.Message) (queue.Job, error) {
	b := firstBody{Conn: c, At: at.UnixMilli()}
	for _, m := range first {
		b.Messages = append(b.Messages, firstMessage{Data: m.Data, Text: m.Text})
	}
	body, err := json.Marshal(b)
	if err != nil {
		return queue.Job{}, fmt.Errorf("failed to encode the first messages: %w", err)
	}
	return queue.Job{Kind: JobFirst, Group: string(c), Once: true, Body: body}, nil
}

// Job wraps the handler of a queue: it runs the jobs of the adapter and gives the
// others to next.
func (a *Adapter) Job(next queue.Handler) queue.Handler {
	return func(ctx context.Context, j queue.Job) error {
		if j.Kind == JobFirst {
			return a.first(ctx, j)
		}
		return next(ctx, j)
	}
}

func (a *Adapter) first(ctx context.Context, j queue.Job) error {
	var b firstBody
	if err := json.Unmarshal(j.Body, &b); err != nil {
		return errors.New("failed to decode the first messages")
	}
	// The first attempt of a deduplicated job cannot be a repetition, so it skips the check.
	if cannotBeRepeat := a.o.QueueDeduplicates && j.Attempt == 1; a.o.FirstWanted != nil && !cannotBeRepeat {
		ok, err := a.o.FirstWanted(ctx, b.Conn)
		if err != nil || !ok {
			return err
		}
	}
	post := func() error { return a.postFirst(ctx, &b) }
	if j.Attempt > 1 {
		return post() // a client that connects and drops must not make every retry wait
	}
	return gateway.UntilOpen(ctx, post)
}

// postFirst posts the messages of b, and removes each from b once it is posted. A connection that
// has closed is not an error.
func (a *Adapter) postFirst(ctx context.Context, b *firstBody) error {
	for ; len(b.Messages) > 0; b.Messages = b.Messages[1:] {
		_, err := a.o.Front.Post(ctx, b.Conn, gateway.Message{Data: b.Messages[0].Data, Text: b.Messages[0].Text})
		switch {
		case err == nil:
		case !errors.Is(err, gateway.ErrGone):
			return err
		case !gateway.MayOpen(time.UnixMilli(b.At), a.o.Now()):
			return nil
		default:
			return gateway.ErrNotOpen
		}
	}
	return nil
}
