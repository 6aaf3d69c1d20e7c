package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/functions/internal/localstack"
	"blindpost/functions/internal/wiring"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// trace prints a line for each invocation, from the requests to AWS that have succeeded in it. It prints only the names
// of types, and nothing that a peer has chosen.
type trace struct {
	invocations atomic.Int64

	mu      sync.Mutex
	out     io.Writer
	running map[*localstack.Process]effects
	waiting map[int64]string // lines, by the number of their invocation
	printed int64
}

// legend is printed before the first line.
const legend = `Each line is one invocation: its route or job, its function, and what it did.
A job that is not due yet, such as a timeout, is left in the queue for later.
`

// effects has what an invocation has done, by verb.
type effects map[string][]string

// verbs has the order in which effects are printed.
var verbs = []string{"wrote", "deleted", "queued", "sent", "pushed", "closed"}

func newTrace(out io.Writer) *trace {
	return &trace{out: out, running: map[*localstack.Process]effects{}, waiting: map[int64]string{}}
}

func (t *trace) printf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.out, format, args...)
}

func (t *trace) add(p *localstack.Process, verb, what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running[p] == nil {
		t.running[p] = effects{}
	}
	t.running[p][verb] = append(t.running[p][verb], what)
}

func (t *trace) take(p *localstack.Process) effects {
	t.mu.Lock()
	defer t.mu.Unlock()
	done := t.running[p]
	delete(t.running, p)
	return done
}

func (t *trace) onInvoke(i *localstack.Invocation) ([]byte, error) {
	number := t.invocations.Add(1)
	out, err := i.Run()
	t.finish(number, lineOf(i, t.take(i.Process()), describeResult(i, out, err)))
	return out, err
}

// lineOf returns "" for an idle invocation by the schedule.
func lineOf(i *localstack.Invocation, done effects, result []string) string {
	if i.Trigger == localstack.Schedule && result == nil && done.areIdle() {
		return ""
	}
	parts := append(done.describe(), result...)
	if len(parts) == 0 {
		parts = []string{"changed nothing"}
	}
	return strings.TrimSpace(fmt.Sprintf("%-34s %-10s  %s", describeTrigger(i), i.Function, strings.Join(parts, "; "))) + "\n"
}

// finish prints lines in the order in which their invocations began, because a job may end before the one that queued it.
func (t *trace) finish(number int64, line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting[number] = line
	for {
		next, ok := t.waiting[t.printed+1]
		if !ok {
			return
		}
		fmt.Fprint(t.out, next)
		t.printed++
		delete(t.waiting, t.printed)
	}
}

// areIdle reports whether a sweep has only kept its own records.
func (e effects) areIdle() bool {
	for _, objects := range e {
		for _, what := range objects {
			if !slices.Contains([]string{"heartbeat", "alarm clock", "next sweep"}, what) {
				return false
			}
		}
	}
	return true
}

func (e effects) describe() (parts []string) {
	for _, verb := range verbs {
		objects := e[verb]
		if verb == "wrote" || verb == "deleted" { // one item may be written several times
			objects = slices.Compact(slices.Sorted(slices.Values(objects)))
		}
		if len(objects) > 0 {
			parts = append(parts, verb+" "+tally(objects))
		}
	}
	return parts
}

func describeResult(i *localstack.Invocation, out []byte, err error) []string {
	var response struct {
		events.SQSEventResponse
		StatusCode int `json:"statusCode"`
	}
	switch {
	case err != nil || json.Unmarshal(out, &response) != nil:
		return []string{"failed"}
	case len(response.BatchItemFailures) > 0: // a job that is not due yet, or a failure, which is also logged
		return []string{fmt.Sprintf("left %d in the queue for later", len(response.BatchItemFailures))}
	case i.Trigger == localstack.HTTPRoute || response.StatusCode >= 300:
		return []string{fmt.Sprintf("answered %d", response.StatusCode)}
	}
	return nil
}

func (t *trace) onCall(_ context.Context, c localstack.Call, do func() error) error {
	if err := do(); err != nil {
		return err
	}
	for _, op := range c.Writes() {
		switch op.Action {
		case table.Put, table.Update:
			t.add(c.Process, "wrote", localstack.KindOf(op.Key))
		case table.Delete:
			t.add(c.Process, "deleted", localstack.KindOf(op.Key))
		}
	}
	switch in := c.Input.(type) {
	case *awssqs.SendMessageInput:
		t.add(c.Process, "queued", describeMessage(*in.MessageBody))
	case *api.PostToConnectionInput:
		t.add(c.Process, "sent", describeFrame(string(in.Data)))
	case *api.DeleteConnectionInput:
		t.add(c.Process, "closed", "connection")
	case *awssns.PublishInput:
		t.add(c.Process, "pushed", "by SNS")
	case *awssns.DeleteEndpointInput:
		t.add(c.Process, "deleted", "SNS endpoint")
	}
	return nil
}

// onStart observes Web Push, which is no request to AWS.
func (t *trace) onStart(p *localstack.Process, backend *wiring.Backend) {
	backend.Adjust = func(o *relay.Options, _ *skald.Options) {
		if o.WebPush != nil {
			o.WebPush = tracedWebPush{o.WebPush, func() { t.add(p, "pushed", "by Web Push") }}
		}
	}
}

type tracedWebPush struct {
	push.WebSender
	onSent func()
}

func (s tracedWebPush) Send(ctx context.Context, n push.Notification) error {
	err := s.WebSender.Send(ctx, n)
	if err == nil {
		s.onSent()
	}
	return err
}
