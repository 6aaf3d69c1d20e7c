//go:build aws

package localaws

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/internal/test/emulator/sqstest"
	"blindpost/shared/queue"
	"blindpost/shared/queue/sqs"
)

// The SDK checks the checksums of a batch, and reports no error for an entry that has failed.
func TestABatchThroughTheSDK(t *testing.T) {
	queues := sqstest.NewServer(1)
	jobs := queues.Create(sqstest.Queue{Name: "jobs"})
	server := httptest.NewServer(&sqsServer{queues, map[string]string{"jobs": jobs}})
	defer server.Close()
	client := awssqs.New(awssqs.Options{Region: "eu-central-1", BaseEndpoint: &server.URL, Credentials: aws.AnonymousCredentials{}})
	q := sqs.New(func(context.Context) (sqs.API, error) { return client, nil }, sqs.Options{Standard: jobs})
	actions := 0
	queues.Fail(func(string) error {
		actions++
		if actions == 2 { // the first entry
			return errUnavailable
		}
		return nil
	})
	err := q.SendBatch(t.Context(), queue.Job{Kind: "now"}, queue.Job{Kind: "later", At: time.Now().Add(time.Minute)})
	if queued := queues.Len(jobs); err != nil || queued != 2 || actions != 4 {
		t.Errorf("SendBatch = %v, with %d jobs queued in %d actions, want nil, with 2 in 4", err, queued, actions)
	}
}
