package sqs_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/shared/queue/sqs"
)

// scriptedVisibility gives one answer of its script to each call, and succeeds once the script has ended.
type scriptedVisibility struct {
	sqs.API
	script []string
	calls  []string
}

func (v *scriptedVisibility) ChangeMessageVisibilityBatch(ctx context.Context, in *awssqs.ChangeMessageVisibilityBatchInput, _ ...func(*awssqs.Options)) (*awssqs.ChangeMessageVisibilityBatchOutput, error) {
	var names []string
	for _, e := range in.Entries {
		names = append(names, strings.TrimPrefix(*e.ReceiptHandle, "receipt of "))
	}
	v.calls = append(v.calls, strings.Join(names, " "))
	out := &awssqs.ChangeMessageVisibilityBatchOutput{}
	if len(v.calls) > len(v.script) {
		return out, nil
	}
	switch v.script[len(v.calls)-1] {
	case "throttle":
		return nil, errors.New("the request is throttled")
	case "hang":
		<-ctx.Done()
		return nil, ctx.Err()
	case "fail one":
		out.Failed = []types.BatchResultErrorEntry{{Id: in.Entries[0].Id}}
	case "reject one":
		out.Failed = []types.BatchResultErrorEntry{{Id: in.Entries[0].Id, SenderFault: true}}
	}
	return out, nil
}

// A message that is not postponed stays hidden for the queue's visibility timeout, which is minutes.
func TestPostponingIsRetried(t *testing.T) {
	for _, c := range []struct {
		name   string
		script []string
		want   string
	}{
		{"a throttled call", []string{"throttle"}, "a1 b1, a1 b1"},
		{"an entry that fails in SQS", []string{"fail one"}, "a1 b1, a1"},
		{"an invalid entry", []string{"reject one"}, "a1 b1"},
		{"an outage", []string{"fail one", "throttle", "throttle", "throttle"}, "a1 b1, a1, a1, a1"},
		{"a retry that hangs", []string{"throttle", "hang"}, "a1 b1, a1 b1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				v := &scriptedVisibility{script: c.script}
				consumer := sqs.NewConsumer(func(context.Context) (sqs.API, error) { return v, nil }, sqs.ConsumerOptions{QueueURL: "url"})
				res := consumer.Consume(ctx, batch("a1", "b1"), func(context.Context, sqs.Message) error { return errors.New("failed on purpose") })
				if got := strings.Join(v.calls, ", "); got != c.want {
					t.Errorf("Consume postponed %q, want %q", got, c.want)
				}
				if len(res.BatchItemFailures) != 2 || ctx.Err() != nil {
					t.Errorf("Consume reported %v with the context error %v, want two failures before the deadline", res, ctx.Err())
				}
			})
		})
	}
}
