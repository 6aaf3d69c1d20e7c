//go:build aws

package singlefault

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/wiring"
)

// fault is what happens to one call or invocation.
type fault string

const (
	fails       fault = "fails"
	losesAnswer fault = "loses-its-answer"
	hangs       fault = "hangs"
	kills       fault = "kills"
	// beginsOutage makes the operation hang, and with it all that need the same service within outageLength.
	beginsOutage fault = "begins-an-outage"
)

const (
	outageLength = 5 * time.Minute
	// longestRetryPause is how long a frame or job may stay hidden after it has failed throughout an outage.
	longestRetryPause = 5 * time.Minute
)

// The services whose calls do not pass through inprocess.Options.OnCall.
const (
	serviceSecrets inprocess.Service = "Secrets Manager"
	serviceWebPush inprocess.Service = "Web Push"
)

// serviceOf names a function as a service, which all its invocations need.
func serviceOf(f wiring.Function) inprocess.Service { return inprocess.Service(f) }

// gatewayCall is API Gateway's own call of SQS, which belongs to no process of ours.
const gatewayCall = "gateway-SendMessage"

// point is the nth operation of one kind in a run. Counting by kind keeps a point in place if Go schedules simultaneous
// handlers in another order.
type point struct {
	kind string
	nth  int
}

func (p point) faults() []fault {
	if p.kind == gatewayCall {
		return []fault{fails, losesAnswer, hangs}
	}
	return []fault{fails, losesAnswer, hangs, kills}
}

// injection is the one fault of a run. The zero value is none.
type injection struct {
	at    point
	fault fault
}

func (i injection) String() string { return fmt.Sprintf("%s-%d-%s", i.at.kind, i.at.nth, i.fault) }

const (
	callTime = 5 * time.Millisecond
	// integrationTimeout is how long API Gateway waits for the target of a route.
	integrationTimeout = 29 * time.Second
)

var errInjected = errors.New("injected fault")

// injector lists the points of a run from begin on, and injects the fault at one of them.
type injector struct {
	injection

	mu     sync.Mutex
	counts map[string]int // nil before begin and after end
	passed []point
	// down is the service that hangs until downUntil.
	down      inprocess.Service
	downUntil time.Time
}

func (in *injector) begin() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.counts = map[string]int{}
}

func (in *injector) end() []point {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.counts = nil
	return in.passed
}

func (in *injector) beginOutage(s inprocess.Service) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.down = s
	in.downUntil = time.Now().Add(outageLength)
}

func (in *injector) isDown(s inprocess.Service) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return s == in.down && time.Now().Before(in.downUntil)
}

// pass counts an operation that needs a service, and returns its fault or "".
func (in *injector) pass(kind string, s inprocess.Service) fault {
	f := in.count(kind)
	if f == beginsOutage {
		in.beginOutage(s)
	}
	switch {
	case !in.isDown(s):
		return f
	case s == serviceSecrets:
		return fails // further callers would wait for a mutex, which stops the time of a synctest bubble
	}
	return hangs
}

func (in *injector) count(kind string) fault {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.counts == nil {
		return ""
	}
	in.counts[kind]++
	p := point{kind, in.counts[kind]}
	in.passed = append(in.passed, p)
	if p != in.at {
		return ""
	}
	return in.fault
}

func kindOf(c inprocess.Call) string {
	if in, ok := c.Input.(*inprocess.FrontRequest); ok {
		return fmt.Sprintf("%s-%s", c.Process.Function, in.Method)
	}
	need := c.Needs()[0]
	_, operation, _ := strings.Cut(need.Action, ":")
	if c.Service == inprocess.ServiceConnections {
		operation, _, _ = strings.Cut(string(need.Resource), "/")
	}
	return fmt.Sprintf("%s-%s", c.Process.Function, operation)
}

func (in *injector) call(ctx context.Context, c inprocess.Call, do func() error) error {
	time.Sleep(callTime)
	return in.pass(kindOf(c), c.Service).apply(ctx, c.Process, do)
}

type secretReader = func(ctx context.Context, arn string) (string, error)

// secrets adds the faults to the calls of Secrets Manager, which the local stack does not pass to OnCall.
func (in *injector) secrets(p *inprocess.Process, read secretReader) secretReader {
	return func(ctx context.Context, arn string) (string, error) {
		var secret string
		err := in.pass(fmt.Sprintf("%s-GetSecretValue", p.Function), serviceSecrets).apply(ctx, p, func() (err error) {
			secret, err = read(ctx, arn)
			return err
		})
		if err != nil {
			return "", err
		}
		return secret, nil
	}
}

// apply makes a call of a process with this fault.
func (f fault) apply(ctx context.Context, p *inprocess.Process, do func() error) error {
	switch f {
	case fails:
		return errInjected
	case losesAnswer:
		_ = do()
		return errInjected
	case hangs:
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(stackspec.Timeout(string(p.Function))):
			return inprocess.ErrKilled
		}
	case kills:
		p.Kill()
		return inprocess.ErrKilled
	}
	return do()
}

func (in *injector) invoke(i *inprocess.Invocation) ([]byte, error) {
	switch in.pass(fmt.Sprintf("%s-by-%s", i.Function, strings.TrimPrefix(string(i.Trigger), "$")), serviceOf(i.Function)) {
	case fails:
		return nil, inprocess.ErrThrottled
	case losesAnswer:
		_, _ = i.Run()
		return nil, inprocess.ErrResponseLost
	case hangs:
		time.Sleep(stackspec.Timeout(string(i.Function)))
		i.Process().Kill()
		return nil, inprocess.ErrKilled
	case kills: // the calls cover a death at any earlier moment
		_, _ = i.Run()
		i.Process().Kill()
		return nil, inprocess.ErrKilled
	}
	return i.Run()
}

type integration = func(context.Context, url.Values) error

func (in *injector) integration(send integration) integration {
	return func(ctx context.Context, form url.Values) error {
		switch in.pass(gatewayCall, inprocess.ServiceQueue) {
		case fails:
			return errInjected
		case losesAnswer:
			_ = send(ctx, form)
			return errInjected
		case hangs:
			time.Sleep(integrationTimeout)
			return errInjected
		}
		return send(ctx, form)
	}
}
