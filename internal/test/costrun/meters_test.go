package costrun

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// call is a request of a process to AWS. It takes its time and is metered, unless the process is killed first.
func (s *simulation) call(_ context.Context, c inprocess.Call, do func() error) error {
	if err := c.CheckKinds(); err != nil {
		s.t.Error(err)
	}
	s.mu.Lock()
	processor := s.processors[c.Process]
	s.mu.Unlock()
	processor.request(c.Service)
	step, takes := classify(c)
	if s.killer.maybeKill(c.Process, step) {
		return inprocess.ErrKilled
	}
	if c.Service == inprocess.ServicePush {
		s.provider.count(c)
	}
	time.Sleep(takes)
	if sent := c.Sends(); sent != nil {
		if err := s.queues.admit(sent...); err != nil {
			return err
		}
	}
	if in, ok := c.Input.(*awssqs.ChangeMessageVisibilityBatchInput); ok {
		s.queues.count(*in.QueueUrl, func(u *cost.Queue) { u.Postpones++ })
	}
	return do()
}

// classify returns the kind of a request, and how long AWS is assumed to take for it.
func classify(c inprocess.Call) (step, time.Duration) {
	switch c.Input.(type) {
	case table.Op:
		return stepWrite, writeTime
	case []table.Op:
		return stepTransaction, transactTime
	case *api.PostToConnectionInput:
		return stepPost, postTime
	case *awssqs.SendMessageInput, *awssqs.SendMessageBatchInput:
		return stepJob, sendTime
	}
	switch c.Service {
	case inprocess.ServiceTable:
		return stepRead, readTime
	case inprocess.ServiceConnections:
		return stepOther, postTime
	case inprocess.ServiceQueue:
		return stepOther, sendTime
	}
	return stepOther, pushTime
}

// queues is the meter of SQS.
type queues struct {
	names  map[string]string // by URL
	quotas *quotas

	ackTimeouts atomic.Int64 // jobs of that kind that were sent

	mu  sync.Mutex
	use map[string]cost.Queue // by name
}

func (q *queues) count(url string, add func(*cost.Queue)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.use[q.names[url]]
	add(&u)
	q.use[q.names[url]] = u
}

// requests returns how many requests SQS bills for a payload: one for each started 64 KiB.
func requests(bytes int) float64 { return float64(max(1, (bytes+64<<10-1)/(64<<10))) }

// admit counts a request that is about to send messages to one queue, unless a quota refuses it.
func (q *queues) admit(messages ...*awssqs.SendMessageInput) error {
	size := 0
	for _, m := range messages {
		if strings.Contains(*m.MessageBody, "."+mailbox.JobAckTimeout+`"`) {
			q.ackTimeouts.Add(1)
		}
		if group := aws.ToString(m.MessageGroupId); group != "" && !q.quotas.queued(group) {
			return errThrottled
		}
		size += len(*m.MessageBody)
	}
	q.count(*messages[0].QueueUrl, func(u *cost.Queue) { u.Sends += requests(size) })
	return nil
}

// provider is the meter of SNS.
type provider struct {
	mu  sync.Mutex
	use cost.Push
	// left has the time of each push's first request. It stands for the moment the push is sent, even if the request only
	// looks up an endpoint, because Web Push needs just one request.
	left []time.Time
	// lookups counts the lookups whose pushes are not published yet.
	lookups int
}

func (p *provider) count(c inprocess.Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, publishes := c.Input.(*awssns.PublishInput); !publishes {
		p.use.Requests++
		p.lookups++
		p.left = append(p.left, time.Now())
		return
	}
	p.use.Publishes++
	if p.lookups > 0 {
		p.lookups--
		return
	}
	p.left = append(p.left, time.Now())
}

// pushesAfter returns when each push has left that has done so after since.
func (p *provider) pushesAfter(since time.Time) []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.left), func(left time.Time) bool { return !left.After(since) })
}

// firstRequestAfter returns when the first push has left after since.
func (p *provider) firstRequestAfter(t *testing.T, since time.Time) time.Time {
	t.Helper()
	left := p.pushesAfter(since)
	if len(left) == 0 {
		t.Fatal("no push has left")
	}
	return left[0]
}

// logMeter counts the bytes that the functions log, and keeps their warnings and errors.
type logMeter struct {
	mu       sync.Mutex
	bytes    int
	warnings []string // lines at the levels WARN and ERROR
}

func (b *logMeter) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += len(p) + eventLog
	if line := string(p); strings.Contains(line, `"level":"WARN"`) || strings.Contains(line, `"level":"ERROR"`) {
		b.warnings = append(b.warnings, line)
	}
	return len(p), nil
}

// problems summarizes the logged warnings and errors. It returns "" if there are none.
func (b *logMeter) problems() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.warnings) == 0 {
		return ""
	}
	return fmt.Sprintf("%d warnings and errors, first %s", len(b.warnings), b.warnings[0])
}
