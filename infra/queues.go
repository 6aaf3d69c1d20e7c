//go:build cdk

package main

import (
	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awssqs"
	"github.com/aws/jsii-runtime-go"

	"blindpost/internal/stackspec"
)

// jobsDays is how long a queue keeps a job that nobody takes.
const jobsDays = 4

type queues struct {
	// ingress carries all that happens to a connection, one connection after another
	// within its group, and the jobs that belong in that order.
	ingress, ingressDead awssqs.Queue
	// jobs carries what may happen in any order, and what happens later. Both are nil if
	// ingress carries that too.
	jobs, jobsDead awssqs.Queue
}

// newQueues makes one queue or two, which Lambda polls, and their dead letters, which it
// does not: each polled queue costs some 650,000 requests a month, idle or not.
func newQueues(stack awscdk.Stack, forJobs bool) *queues {
	var q queues
	receives := stackspec.IngressReceives(forJobs)
	days := 1
	if !forJobs {
		days = jobsDays // a job is given up no sooner than in its own queue
	}
	q.ingressDead = newQueue(stack, "IngressDeadLetters", &awssqs.QueueProps{
		Fifo:            jsii.Bool(true),
		RetentionPeriod: awscdk.Duration_Days(jsii.Number(max(4, days+1))),
	})
	q.ingress = newQueue(stack, "Ingress", &awssqs.QueueProps{
		Fifo:                      jsii.Bool(true),
		ContentBasedDeduplication: jsii.Bool(false),
		// Together: no limit for the queue as a whole, only one for each connection.
		DeduplicationScope:  awssqs.DeduplicationScope_MESSAGE_GROUP,
		FifoThroughputLimit: awssqs.FifoThroughputLimit_PER_MESSAGE_GROUP_ID,
		VisibilityTimeout:   visibility("message"),
		RetentionPeriod:     awscdk.Duration_Days(jsii.Number(days)),
		DeadLetterQueue:     &awssqs.DeadLetterQueue{Queue: q.ingressDead, MaxReceiveCount: jsii.Number(receives)},
	})
	if !forJobs {
		return &q
	}
	// In a standard queue a dead letter keeps its age, so this one has to keep longer
	// than the queue before it.
	q.jobsDead = newQueue(stack, "JobsDeadLetters", &awssqs.QueueProps{
		RetentionPeriod: awscdk.Duration_Days(jsii.Number(14)),
	})
	q.jobs = newQueue(stack, "Jobs", &awssqs.QueueProps{
		VisibilityTimeout: visibility("sweeper"),
		RetentionPeriod:   awscdk.Duration_Days(jsii.Number(jobsDays)),
		DeadLetterQueue:   &awssqs.DeadLetterQueue{Queue: q.jobsDead, MaxReceiveCount: jsii.Number(stackspec.JobsReceives)},
	})
	return &q
}

// visibility is how long a message stays hidden when the function that reads it does not say.
func visibility(function string) awscdk.Duration {
	return awscdk.Duration_Seconds(jsii.Number(stackspec.Visibility(function).Seconds()))
}

// newQueue encrypts with the key that SQS owns (free), and refuses plain HTTP.
func newQueue(stack awscdk.Stack, id string, p *awssqs.QueueProps) awssqs.Queue {
	p.Encryption = awssqs.QueueEncryption_SQS_MANAGED
	p.EnforceSSL = jsii.Bool(true)
	return awssqs.NewQueue(stack, str(id), p)
}
