package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/smithy-go"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// trace prints a row for each invocation, from the requests to AWS that have succeeded in it. It prints only the names
// of types and error codes, and nothing that a peer has chosen.
type trace struct {
	table       table.Table
	invocations atomic.Int64
	entries     atomic.Int64 // invocations and notes

	mu         sync.Mutex
	out        io.Writer
	running    map[*inprocess.Process]effects
	lastMember map[*inprocess.Process]table.Key // see noteRead
	waiting    map[int64]string                 // lines, by the number of their entry
	printed    int64
}

// legend is printed before the first line.
const legend = `Each row is one invocation: its route or job, its function, and what it did.
A timer, such as a timeout, is shown only when it does something.
`

// effects has what an invocation has done, by verb.
type effects map[string][]string

// verbs has the order in which effects are printed.
var verbs = []string{"wrote", "deleted", "queued", "sent", "pushed", "joined", "closed"}

func newTrace(out io.Writer, items table.Table) *trace {
	return &trace{
		table:      items,
		out:        out,
		running:    map[*inprocess.Process]effects{},
		lastMember: map[*inprocess.Process]table.Key{},
		waiting:    map[int64]string{},
	}
}

func (t *trace) printf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.out, format, args...)
}

// silently runs do, and prints no row meanwhile.
func (t *trace) silently(do func()) {
	defer t.redirect(t.redirect(io.Discard))
	do()
}

func (t *trace) redirect(out io.Writer) (previous io.Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous, t.out = t.out, out
	return previous
}

// note prints text below the rows of the invocations that have begun.
func (t *trace) note(text string) {
	t.finish(t.entries.Add(1), "\n"+text+"\n\n")
}

func (t *trace) add(p *inprocess.Process, verb, what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running[p] == nil {
		t.running[p] = effects{}
	}
	t.running[p][verb] = append(t.running[p][verb], what)
}

func (t *trace) take(p *inprocess.Process) effects {
	t.mu.Lock()
	defer t.mu.Unlock()
	done := t.running[p]
	delete(t.running, p)
	delete(t.lastMember, p)
	return done
}

func (t *trace) onInvoke(i *inprocess.Invocation) ([]byte, error) {
	t.invocations.Add(1)
	number := t.entries.Add(1)
	out, err := i.Run()
	t.finish(number, rowOf(i, t.take(i.Process()), out, err))
	return out, err
}

// rowOf returns "" for an invocation in which the schedule or timers have done nothing.
func rowOf(i *inprocess.Invocation, done effects, out []byte, err error) string {
	batch, result := describeResult(i, out, err)
	parts := append(done.describe(), result...)
	hasOnlyTimers := i.Trigger == inprocess.Queue && !slices.ContainsFunc(batch, func(m events.SQSMessage) bool { return !isTimer(m.Body) })
	switch {
	case i.Trigger == inprocess.Schedule && result == nil && done.areIdle():
		return ""
	case hasOnlyTimers && len(parts) == 0:
		return ""
	case len(parts) == 0:
		parts = []string{"changed nothing"}
	case len(batch) == 0: // a timer has had an effect, and is to run again
		batch = i.Batch
	}
	trigger := describeTrigger(i.Trigger, batch)
	if i.FromFront {
		trigger = describeFrontEvent(i)
	}
	return formatRow(trigger, string(i.Function), strings.Join(parts, "; "))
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

// describeResult also returns the invocation's batch, without the timers that it has left in the queue.
func describeResult(i *inprocess.Invocation, out []byte, err error) (batch []events.SQSMessage, result []string) {
	var response struct {
		events.SQSEventResponse
		StatusCode int `json:"statusCode"`
	}
	if err != nil || json.Unmarshal(out, &response) != nil {
		return i.Batch, []string{"failed"}
	}
	batch = slices.DeleteFunc(slices.Clone(i.Batch), func(m events.SQSMessage) bool {
		return isTimer(m.Body) && slices.Contains(response.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: m.MessageId})
	})
	timers := len(i.Batch) - len(batch)
	switch left := len(response.BatchItemFailures) - timers; {
	case left > 0: // the function logs why
		result = []string{fmt.Sprintf("left %d in the queue for later", left)}
	case i.Trigger == inprocess.HTTPRoute || response.StatusCode >= 300:
		result = []string{fmt.Sprintf("answered %d", response.StatusCode)}
	}
	return batch, result
}

func (t *trace) onCall(ctx context.Context, c inprocess.Call, do func() error) error {
	if err := do(); err != nil {
		// The relay sends a close notice and then closes the connection. A quick peer hangs up in between.
		_, isClose := c.Input.(*api.DeleteConnectionInput)
		refusal, isRefused := errors.AsType[smithy.APIError](err)
		if isClose && isRefused && refusal.ErrorCode() == "GoneException" {
			t.add(c.Process, "closed", "connection (already gone)")
		}
		return err
	}
	for _, op := range c.Writes() {
		switch op.Action {
		case table.Put, table.Update:
			t.add(c.Process, "wrote", inprocess.KindOf(op.Key))
		case table.Delete:
			t.add(c.Process, "deleted", inprocess.KindOf(op.Key))
		}
	}
	for _, in := range c.Sends() {
		if !isTimer(*in.MessageBody) {
			t.add(c.Process, "queued", describeMessage(*in.MessageBody))
		}
	}
	switch in := c.Input.(type) {
	case table.Key:
		t.noteRead(c.Process, in)
	case *api.PostToConnectionInput:
		t.addSent(ctx, c.Process, describeFrame(string(in.Data)))
	case *api.DeleteConnectionInput:
		t.add(c.Process, "closed", "connection")
	case *inprocess.FrontRequest:
		t.addCallback(ctx, c.Process, in)
	case *awssns.PublishInput:
		t.add(c.Process, "pushed", "by SNS")
	case *awssns.DeleteEndpointInput:
		t.add(c.Process, "deleted", "SNS endpoint")
	}
	return nil
}

// addCallback records a request to the binary front, unless the front has refused it or dropped its frame.
func (t *trace) addCallback(ctx context.Context, p *inprocess.Process, r *inprocess.FrontRequest) {
	if r.Status != http.StatusOK && r.Status != http.StatusNoContent {
		return
	}
	switch r.Method {
	case http.MethodPost:
		t.addSent(ctx, p, describeBinaryFrame(r.Body))
	case http.MethodPut:
		t.add(p, "joined", "pipe")
	case http.MethodDelete:
		t.add(p, "closed", "connection")
	}
}

// onStart observes Web Push, which is no request to AWS.
func (t *trace) onStart(p *inprocess.Process, backend *wiring.Backend) {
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
