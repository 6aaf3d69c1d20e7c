package cloudhistory

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/history"
	"blindpost/internal/test/reach"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
)

var errLost = errors.New("the answer was lost")

// invoke runs a Lambda invocation under the active faults. It may throttle it, drop a $disconnect event, delay an SQS
// batch, or have the batch delivered twice.
func (c *cloud) invoke(i *inprocess.Invocation) ([]byte, error) {
	if i.Trigger == inprocess.DisconnectRoute && c.ShouldInject(history.LostEnds, 2) {
		return nil, errLost
	}
	// A throttled $disconnect is lost, which is the fault above.
	if i.Trigger != inprocess.DisconnectRoute && c.ShouldInject(history.NoCapacity, 2) {
		return nil, errors.New("the invocation is throttled")
	}
	if i.Trigger != inprocess.Queue {
		return c.planted.Run(i)
	}
	wait := c.RandomDuration(20 * time.Millisecond)
	if c.ShouldInject(history.Delays, 3) {
		wait = c.RandomDuration(8 * time.Second)
	}
	time.Sleep(wait)
	out, err := c.planted.Run(i)
	if err == nil && c.ShouldInject(history.Duplicates, 3) {
		return nil, errors.Join(errLost, c.redeliverSoon(i.Batch))
	}
	return out, err
}

// redeliverSoon shortens the visibility timeout of a batch, so that its copy meets connections that are still open.
func (c *cloud) redeliverSoon(batch []events.SQSMessage) error {
	in := &awssqs.ChangeMessageVisibilityBatchInput{QueueUrl: &c.stack.Jobs}
	if strings.HasSuffix(batch[0].EventSourceARN, ".fifo") {
		in.QueueUrl = &c.stack.Ingress
	}
	for _, m := range batch {
		in.Entries = append(in.Entries, sqstypes.ChangeMessageVisibilityBatchRequestEntry{
			Id: &m.MessageId, ReceiptHandle: &m.ReceiptHandle, VisibilityTimeout: 1,
		})
	}
	_, err := c.stack.Queues.ChangeMessageVisibilityBatch(context.Background(), in)
	return err
}

// call performs one request to AWS under the active faults. It may kill the process, delay or refuse the request, or
// lose its response. ShouldInject(fault, n) is true for one call in n while that fault is active.
func (c *cloud) call(_ context.Context, call inprocess.Call, do func() error) error {
	if c.ShouldInject(history.Kill, 40) {
		call.Process.Kill()
		return inprocess.ErrKilled
	}
	c.MaybeStall()
	time.Sleep(c.latency())
	if err := c.refusal(call); err != nil {
		return err
	}
	err := do()
	if _, closes := call.Input.(*api.DeleteConnectionInput); closes && err == nil {
		c.endOutagesAtClose()
	}
	if !c.ShouldInject(history.LostAnswers, 12) {
		return err
	}
	if err == nil && call.Writes() != nil {
		reach.LostAnswer()
	}
	return errLost
}

func (c *cloud) latency() time.Duration {
	switch {
	case c.ShouldInject(history.Frozen, 25):
		return c.RandomDuration(stackspec.Timeout(string(wiring.Message)))
	case c.ShouldInject(history.Delays, 4):
		return c.RandomDuration(500 * time.Millisecond)
	}
	return c.RandomDuration(8 * time.Millisecond)
}

// refusal returns the error of a request that has no effect, or nil.
func (c *cloud) refusal(call inprocess.Call) error {
	throttled := c.ShouldInject(history.Throttling, 8)
	switch {
	case call.Service == inprocess.ServiceTable && (throttled || c.inOutage(call)):
		return table.ErrBusy
	case call.Service == inprocess.ServiceConnections && throttled:
		return &types.LimitExceededException{}
	case throttled:
		return errors.New("the request is throttled")
	}
	post, posts := call.Input.(*api.PostToConnectionInput)
	_, gets := call.Input.(*api.GetConnectionInput)
	if (posts || gets) && c.ShouldInject(history.FalseGone, 6) {
		return &types.GoneException{}
	}
	if posts && c.postFails(*post.ConnectionId) {
		return errors.New("internal server error")
	}
	return nil
}

func (c *cloud) postFails(connection string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.postsFail[connection]) {
		return true
	}
	if !c.ShouldInject(history.FailedPosts, 15) {
		return false
	}
	c.postsFail[connection] = time.Now().Add(history.PostsFailFor)
	return true
}
