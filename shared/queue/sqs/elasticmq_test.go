//go:build others

package sqs_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/internal/test/contract/queuetest"
	"blindpost/shared/queue"
	"blindpost/shared/queue/sqs"
)

// The contract over queues that are not ours: those of ElasticMQ, at BLINDPOST_SQS_ENDPOINT
// (make test-emulators). Lambda's part, an event source with ReportBatchItemFailures, is
// here: ElasticMQ has none.
func TestContractOverElasticMQ(t *testing.T) {
	t.Run("two queues", func(t *testing.T) { contractOverElasticMQ(t, true) })
	t.Run("one queue", func(t *testing.T) { contractOverElasticMQ(t, false) })
}

func contractOverElasticMQ(t *testing.T, standard bool) {
	endpoint := os.Getenv("BLINDPOST_SQS_ENDPOINT")
	if endpoint == "" {
		t.Fatal("BLINDPOST_SQS_ENDPOINT is not set: run make test-emulators")
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	client := awssqs.New(awssqs.Options{
		Region: "elasticmq", BaseEndpoint: &endpoint, Credentials: credentials.NewStaticCredentialsProvider("x", "x", ""),
		HTTPClient: &http.Client{Transport: transport},
	})
	n := 0
	queuetest.Run(t, func(t *testing.T, s queuetest.Settings) queue.Queue {
		n++
		create := func(name string, attributes map[string]string) string {
			t.Helper()
			q, err := client.CreateQueue(t.Context(), &awssqs.CreateQueueInput{QueueName: aws.String(fmt.Sprintf("q%d-%t-%d-%s", os.Getpid(), standard, n, name)), Attributes: attributes})
			if err != nil {
				t.Fatal(err)
			}
			return *q.QueueUrl
		}
		with := func(attributes map[string]string, dead string) map[string]string {
			if s.MaxAttempts > 0 {
				a, err := client.GetQueueAttributes(t.Context(), &awssqs.GetQueueAttributesInput{QueueUrl: &dead, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameQueueArn}})
				if err != nil {
					t.Fatal(err)
				}
				attributes["RedrivePolicy"] = fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, a.Attributes["QueueArn"], s.MaxAttempts)
			}
			return attributes
		}
		fifo := map[string]string{"FifoQueue": "true", "VisibilityTimeout": "60"}
		standardURL := create("jobs", with(map[string]string{"VisibilityTimeout": "60"}, create("dead", nil)))
		fifoURL := create("ingress.fifo", with(fifo, create("dead.fifo", map[string]string{"FifoQueue": "true"})))

		api := func(context.Context) (sqs.API, error) { return client, nil }
		o := sqs.Options{FIFO: fifoURL, NewID: newIDs()}
		if standard {
			o.Standard = standardURL
		}
		q := sqs.New(api, o)
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		for _, url := range []string{standardURL, fifoURL} {
			c := sqs.NewConsumer(api, sqs.ConsumerOptions{QueueURL: url, MaxAttempts: s.MaxAttempts})
			source := &source{client: client, url: url, function: func(ctx context.Context, e events.SQSEvent) events.SQSEventResponse {
				return c.Consume(ctx, e, q.Run(s.Handler))
			}}
			running.Go(func() { source.poll(ctx, &running) })
		}
		t.Cleanup(func() {
			cancel()
			running.Wait()
			transport.CloseIdleConnections()
		})
		return q
	})
}

// source reads a queue as Lambda does.
type source struct {
	client   *awssqs.Client
	url      string
	function func(context.Context, events.SQSEvent) events.SQSEventResponse
}

func (s *source) poll(ctx context.Context, running *sync.WaitGroup) {
	for ctx.Err() == nil {
		out, err := s.client.ReceiveMessage(ctx, &awssqs.ReceiveMessageInput{
			QueueUrl: &s.url, MaxNumberOfMessages: 10, WaitTimeSeconds: 1, MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
		})
		if err != nil || len(out.Messages) == 0 {
			continue
		}
		running.Go(func() { s.invoke(out.Messages) })
	}
}

func (s *source) invoke(messages []types.Message) {
	// No deadline of an event source: the scenarios end by themselves.
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Second)
	defer cancel()
	var e events.SQSEvent
	for _, m := range messages {
		e.Records = append(e.Records, events.SQSMessage{
			MessageId: *m.MessageId, ReceiptHandle: *m.ReceiptHandle, Body: *m.Body, EventSource: "aws:sqs",
			EventSourceARN: "arn:aws:sqs:eu-central-1:000000000000:q", Attributes: m.Attributes,
		})
	}
	failed := map[string]bool{}
	for _, f := range s.function(ctx, e).BatchItemFailures {
		failed[f.ItemIdentifier] = true
	}
	var done []types.DeleteMessageBatchRequestEntry
	for i, m := range messages {
		if !failed[*m.MessageId] {
			done = append(done, types.DeleteMessageBatchRequestEntry{Id: aws.String(strconv.Itoa(i)), ReceiptHandle: m.ReceiptHandle})
		}
	}
	if done != nil {
		_, _ = s.client.DeleteMessageBatch(ctx, &awssqs.DeleteMessageBatchInput{QueueUrl: &s.url, Entries: done}) // else they come again
	}
}
