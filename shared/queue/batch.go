package queue

import "context"

// Batcher is a Queue that can take several jobs in one request.
type Batcher interface {
	// SendBatch is Send for each job. After an error, any of them may still run.
	SendBatch(ctx context.Context, jobs ...Job) error
}

// SendBatch sends several jobs, in as few requests as q can. After an error, any of them may still run.
func SendBatch(ctx context.Context, q Queue, jobs ...Job) error {
	if b, ok := q.(Batcher); ok {
		return b.SendBatch(ctx, jobs...)
	}
	for _, j := range jobs {
		if err := q.Send(ctx, j); err != nil {
			return err
		}
	}
	return nil
}
