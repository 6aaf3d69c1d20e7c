// Package stackspec has the timeouts, batch sizes, delivery counts and permissions of the AWS stack. The CDK app deploys
// them, and the local stack emulates them.
package stackspec

import (
	"time"

	"blindpost/shared/gateway"
)

// BatchSize is how many messages a function gets at a time. A batch of frames is at most 10 x 256 KB.
const BatchSize = 10

// IngressAttempts is how often SQS may deliver a failing frame before the relay gives up and closes its connection. It
// is far below the queue's own limit, because a throttled invocation counts as a delivery although no handler has run.
const IngressAttempts = 5

// JobsReceives is how often SQS delivers a job before it moves the job to the dead-letter queue.
const JobsReceives = 100

// IngressReceives is the same limit for the ingress queue, which also carries the jobs unless they have their own queue.
func IngressReceives(jobsQueue bool) int {
	if jobsQueue {
		return 50
	}
	return JobsReceives
}

var timeouts = map[string]time.Duration{
	"connect":    15 * time.Second,
	"message":    15 * time.Second,
	"disconnect": 10 * time.Second,
	"sweeper":    gateway.MaxHandlerTime,
	"control":    30 * time.Second, // less than the minute after which the AWS CLI repeats an invocation
	"reader":     30 * time.Second,
}

// Timeout is how long Lambda lets a function run.
func Timeout(function string) time.Duration { return timeouts[function] }

// Visibility is the visibility timeout of the queue that a function reads. Lambda recommends six times its timeout.
func Visibility(function string) time.Duration { return 6 * Timeout(function) }

// ScheduleEvery is the rate of the schedule.
const ScheduleEvery = time.Minute

// ScheduleTargets lists the functions that the schedule invokes. The sweeper does what is due, and each other target
// keeps one process warm.
func ScheduleTargets() []string { return []string{"sweeper", "connect", "message", "message"} }
