package sqstest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
)

// Function is a Lambda function that handles batches from a queue.
type Function func(ctx context.Context, e events.SQSEvent) (events.SQSEventResponse, error)

const (
	batchSize   = 10
	invocations = 200 // at a time
)

// Serve emulates Lambda's SQS event source mapping, with ReportBatchItemFailures, until the test ends.
// If an invocation of f exceeds timeout, fails or panics, its whole batch is delivered again.
func (s *Server) Serve(t testing.TB, url string, timeout time.Duration, f Function) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Poll(ctx, url, timeout, f) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

// Poll is like Serve, for callers without a test. It returns when ctx has ended and the last
// invocation has returned.
func (s *Server) Poll(ctx context.Context, url string, timeout time.Duration, f Function) {
	s.mu.Lock()
	q := s.queues[url]
	s.mu.Unlock()
	var running sync.WaitGroup
	defer running.Wait()
	free := make(chan struct{}, cmp.Or(q.Concurrency, invocations))
	for {
		select {
		case free <- struct{}{}:
		case <-ctx.Done():
			return
		}
		batch := s.receive(ctx, q)
		if batch == nil {
			return
		}
		running.Go(func() {
			defer func() { <-free }()
			s.invoke(ctx, q, batch, timeout, f)
			s.mu.Lock()
			defer s.mu.Unlock()
			q.running--
		})
	}
}

// receive waits for messages.
func (s *Server) receive(ctx context.Context, q *queueState) []delivery {
	for {
		s.mu.Lock()
		batch, next := s.take(q, time.Now())
		if len(batch) > 0 {
			q.running++
			s.mu.Unlock()
			return batch
		}
		s.mu.Unlock()
		wait := time.NewTimer(next)
		select {
		case <-wait.C:
		case <-q.wake:
		case <-ctx.Done():
			wait.Stop()
			return nil
		}
		wait.Stop()
	}
}

// delivery is a message as it was when it was received.
type delivery struct {
	*message
	receipt  string
	receives int
}

// take marks a batch of visible messages as in flight and returns it, with the time until the next
// message becomes visible. On a FIFO queue it skips groups that have a message in flight.
func (s *Server) take(q *queueState, now time.Time) (batch []delivery, next time.Duration) {
	q.redrive(now)
	next = time.Hour
	blocked := make(map[string]bool) // groups that have a message which is not visible
	order := slices.Clone(q.messages)
	if !q.fifo {
		s.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	} else {
		for _, m := range order {
			blocked[m.group] = blocked[m.group] || (m.receipt != "" && m.visible.After(now))
		}
	}
	for _, m := range order {
		if d := m.visible.Sub(now); d > 0 {
			next = min(next, d)
			blocked[m.group] = true
			continue
		}
		if (q.fifo && blocked[m.group]) || len(batch) == cmp.Or(q.BatchSize, batchSize) {
			continue
		}
		m.receives++
		m.receipt = fmt.Sprintf("%s/%d", m.id, m.receives)
		m.visible = now.Add(q.Visibility)
		batch = append(batch, delivery{m, m.receipt, m.receives})
	}
	return batch, next
}

// redrive moves the messages that have reached MaxReceive to the dead letters.
func (q *queueState) redrive(now time.Time) {
	if q.MaxReceive == 0 {
		return
	}
	q.messages = slices.DeleteFunc(q.messages, func(m *message) bool {
		dead := m.receives >= q.MaxReceive && !m.visible.After(now)
		if dead && !m.repeated {
			q.dead = append(q.dead, Dead{m.id, m.body, m.group})
		}
		return dead
	})
}

func (s *Server) invoke(ctx context.Context, q *queueState, batch []delivery, timeout time.Duration, f Function) {
	var e events.SQSEvent
	for _, d := range batch {
		r := events.SQSMessage{
			MessageId: d.id, ReceiptHandle: d.receipt, Body: d.body,
			EventSource: "aws:sqs", EventSourceARN: "arn:aws:sqs:eu-central-1:000000000000:" + q.Name, AWSRegion: "eu-central-1",
			Attributes: map[string]string{
				"ApproximateReceiveCount": strconv.Itoa(d.receives),
				"SentTimestamp":           strconv.FormatInt(d.sent.UnixMilli(), 10),
			},
		}
		if q.fifo {
			r.Attributes["MessageGroupId"] = d.group
		}
		e.Records = append(e.Records, r)
	}
	run, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	res, err := call(run, f, e)
	if err != nil || run.Err() != nil {
		return // all of it comes again after its visibility timeout
	}
	s.settle(q, batch, res)
}

func call(ctx context.Context, f Function, e events.SQSEvent) (res events.SQSEventResponse, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return f(ctx, e)
}

// settle deletes the messages of a batch that the function did not report as failed.
func (s *Server) settle(q *queueState, batch []delivery, res events.SQSEventResponse) {
	failed := make(map[string]bool)
	for _, item := range res.BatchItemFailures {
		failed[item.ItemIdentifier] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range batch {
		if failed[d.id] || d.message.receipt != d.receipt {
			continue // failed, or received again by someone else meanwhile
		}
		d.message.receipt = ""
		if !q.fifo && s.random.Float64() < q.Repeat {
			d.repeated = true // simulate at-least-once delivery
			d.visible = time.Now().Add(time.Duration(s.random.Int64N(int64(2 * time.Second))))
			continue
		}
		q.messages = slices.DeleteFunc(q.messages, func(m *message) bool { return m == d.message })
	}
	q.signal()
}
