package stack

import (
	"context"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	dynamotypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	lambdatypes "github.com/aws/aws-sdk-go-v2/service/lambda/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

// functions lists the four Lambda functions by their names in the stack.
var functions = []string{"Connect", "Message", "Disconnect", "Sweeper"}

// queueConsumers maps each polled queue to the function that consumes it. The Jobs queue is optional.
var queueConsumers = map[string]string{"Ingress": "Message", "Jobs": "Sweeper"}

func (d *Deployment) checkTable(ctx context.Context) Finding {
	name := d.outputs["TableName"]
	out, err := d.Tables.DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &name})
	if err != nil {
		return unreadable(err)
	}
	ttl, err := d.Tables.DescribeTimeToLive(ctx, &dynamodb.DescribeTimeToLiveInput{TableName: &name})
	if err != nil {
		return unreadable(err)
	}
	_, wanted := d.resources["Protect"] // the step that turns the protection on
	switch t := out.Table; {
	case t.TableStatus != dynamotypes.TableStatusActive:
		return failed("Wait and check again. If the status does not change, inspect the table in the DynamoDB console.", "%s is %s", name, t.TableStatus)
	case ttl.TimeToLiveDescription == nil || ttl.TimeToLiveDescription.TimeToLiveStatus != dynamotypes.TimeToLiveStatusEnabled:
		return failed("aws dynamodb update-time-to-live --table-name "+name+" --time-to-live-specification Enabled=true,AttributeName=ttl", "%s never deletes expired items: its time to live is off", name)
	case wanted && !deref(t.DeletionProtectionEnabled):
		return failed("aws dynamodb update-table --table-name "+name+" --deletion-protection-enabled", "%s can be deleted: its protection is off", name)
	case !deref(t.DeletionProtectionEnabled):
		return ok("%s exists; deletion protection was not requested", name)
	}
	return ok("%s exists, and is protected from deletion", name)
}

// configuration fetches the configuration of one of the stack's functions.
func (d *Deployment) configuration(ctx context.Context, name string) (*lambda.GetFunctionConfigurationOutput, error) {
	id := d.resources[name].id
	return d.Functions.GetFunctionConfiguration(ctx, &lambda.GetFunctionConfigurationInput{FunctionName: &id})
}

func (d *Deployment) checkFunctions(ctx context.Context) Finding {
	for _, name := range functions {
		f, err := d.configuration(ctx, name)
		if err != nil {
			return unreadable(err)
		}
		if (f.State != lambdatypes.StateActive && f.State != lambdatypes.StateInactive) || f.LastUpdateStatus == lambdatypes.LastUpdateStatusFailed {
			return failed("Deploy again. If that does not help, inspect the function in the Lambda console.", "%s is %s, its last change is %s: %s%s",
				name, f.State, f.LastUpdateStatus, deref(f.StateReason), deref(f.LastUpdateStatusReason))
		}
	}
	return ok("%s can run", strings.Join(functions, ", "))
}

// attributes returns the numeric attributes of a queue.
func (d *Deployment) attributes(ctx context.Context, url string) (map[string]int, error) {
	out, err := d.Queues.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{QueueUrl: &url, AttributeNames: []sqstypes.QueueAttributeName{sqstypes.QueueAttributeNameAll}})
	if err != nil {
		return nil, err
	}
	numbers := map[string]int{}
	for k, v := range out.Attributes {
		if n, err := strconv.Atoi(v); err == nil {
			numbers[k] = n
		}
	}
	return numbers, nil
}

// maxInFlight is the limit of SQS on a queue's in-flight messages. A delayed job in the ingress
// queue counts as one.
const maxInFlight = 120_000

// checkQueues checks that each queue has an enabled consumer, and a visibility timeout of at least six times that
// function's timeout, as AWS recommends. If jobs share the ingress queue, it also fails above a tenth of
// maxInFlight.
func (d *Deployment) checkQueues(ctx context.Context) Finding {
	var waiting, inFlight int
	_, hasJobsQueue := d.resources["Jobs"]
	for queue, function := range queueConsumers {
		if queue == "Jobs" && !hasJobsQueue {
			continue
		}
		a, err := d.attributes(ctx, d.resources[queue].id)
		if err != nil {
			return unreadable(err)
		}
		f, err := d.configuration(ctx, function)
		if err != nil {
			return unreadable(err)
		}
		m, err := d.source(ctx, function)
		if err != nil {
			return unreadable(err)
		}
		// A deployment repairs none of these, because CloudFormation applies only what differs between two templates.
		if m == nil {
			return failed("Add the queue as a trigger of the function in the Lambda console, with \"Report batch item failures\".",
				"nobody reads %s: the source of %s is missing", queue, function)
		}
		if state := deref(m.State); state != "Enabled" {
			return failed("aws lambda update-event-source-mapping --enabled --uuid "+deref(m.UUID), "nobody reads %s: the source of %s is %s", queue, function, state)
		}
		if least := 6 * int(deref(f.Timeout)); a["VisibilityTimeout"] < least {
			repair := "aws sqs set-queue-attributes --queue-url " + d.resources[queue].id + " --attributes VisibilityTimeout=" + strconv.Itoa(least)
			return failed(repair, "%s hides a message for %d s, and %s may run for %d s: it has to be %d s", queue, a["VisibilityTimeout"], function, deref(f.Timeout), least)
		}
		if n := a["ApproximateNumberOfMessagesNotVisible"]; !hasJobsQueue && n > maxInFlight/10 {
			return failed("Deploy with blindpost:jobs-queue set to true.", "%d jobs and frames are in flight in %s; at %d it delivers no more", n, queue, maxInFlight)
		}
		waiting += a["ApproximateNumberOfMessages"]
		inFlight += a["ApproximateNumberOfMessagesNotVisible"]
	}
	f := ok("each has a consumer; %d frames and jobs are waiting", waiting)
	f.Waiting = waiting
	f.InFlight = inFlight
	return f
}

// source returns the event source mapping of a function, or nil if it has none.
func (d *Deployment) source(ctx context.Context, function string) (*lambdatypes.EventSourceMappingConfiguration, error) {
	id := d.resources[function].id
	out, err := d.Functions.ListEventSourceMappings(ctx, &lambda.ListEventSourceMappingsInput{FunctionName: &id})
	if err != nil || len(out.EventSourceMappings) == 0 {
		return nil, err
	}
	return &out.EventSourceMappings[0], nil
}

func (d *Deployment) checkDeadLetters(ctx context.Context) Finding {
	advices := map[string]string{
		"IngressDeadLettersUrl": "Read the log of functions/message and fix the cause; then throw them away (`aws sqs purge-queue`): their connections are gone.",
		"JobsDeadLettersUrl":    "Read the log of functions/sweeper and fix the cause; then move them back (`aws sqs start-message-move-task`).",
	}
	if d.outputs["JobsDeadLettersUrl"] == "" {
		advices = map[string]string{
			"IngressDeadLettersUrl": "Read the log of functions/message and fix the cause; then move them back (`aws sqs start-message-move-task`): jobs may be among them.",
		}
	}
	for output, advice := range advices {
		a, err := d.attributes(ctx, d.outputs[output])
		if err != nil {
			return unreadable(err)
		}
		if n := a["ApproximateNumberOfMessages"]; n > 0 {
			return failedEarlier(advice, "%d at %s", n, d.outputs[output])
		}
	}
	return ok("none")
}

// newAccountConcurrency is the highest Lambda concurrency quota of a new AWS account. Some have only 5.
const newAccountConcurrency = 10

// checkQuota checks that the queue consumers cannot use up the account's Lambda concurrency, which would leave
// none for new connections.
func (d *Deployment) checkQuota(ctx context.Context) Finding {
	out, err := d.Functions.GetAccountSettings(ctx, &lambda.GetAccountSettingsInput{})
	if err != nil {
		return unreadable(err)
	}
	have := int(out.AccountLimit.ConcurrentExecutions)
	queues := 0
	for _, function := range queueConsumers {
		m, err := d.source(ctx, function)
		if err != nil {
			return unreadable(err)
		}
		if m != nil && m.ScalingConfig != nil {
			queues += int(deref(m.ScalingConfig.MaximumConcurrency))
		}
	}
	const ask = "Ask for more in the console (Service Quotas, Lambda, Concurrent executions)"
	switch {
	case have <= queues:
		return failed(ask+", or lower max-concurrency-message and max-concurrency-sweeper.", "the account runs %d functions at a time, and the queues alone may take %d: clients could not connect", have, queues)
	case have <= newAccountConcurrency:
		return ok("the account runs %d functions at a time: enough for a handful of households. %s before others use it", have, ask)
	}
	return ok("the account runs %d functions at a time, the queues take %d of them at most", have, queues)
}
