package inprocess

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambdacontext"

	"blindpost/internal/aws/stackspec"
	"blindpost/shared/lambda/wiring"
)

// ErrKilled is the result of an invocation whose process was killed or timed out, and of that process's later requests.
var ErrKilled = errors.New("the process was killed")

// Process is one execution environment of a function. It handles one invocation at a time.
type Process struct {
	Function wiring.Function
	// App is nil until Options.OnStart has returned.
	App *wiring.App

	stack     *Stack
	grants    []stackspec.Grant
	number    int
	runs      int
	killed    atomic.Bool
	idleSince time.Time // under stack.mu
}

// Kill ends the process. A goroutine cannot be killed, so the handler runs on, but none of its requests reaches AWS, its
// result is lost, and the process gets no further invocation.
func (p *Process) Kill() { p.killed.Store(true) }

func (p *Process) isDead() bool { return p.killed.Load() || p.stack.ctx.Err() != nil }

// Invocation is one event for a function.
type Invocation struct {
	Function wiring.Function
	// Trigger is one of the constants below, or "" for [Stack.Invoke].
	Trigger Trigger
	// FromFront says that the binary front has sent the event of a route, and not API Gateway.
	FromFront bool
	Payload   []byte
	// Batch has the messages of Payload, if a queue is the trigger.
	Batch []events.SQSMessage

	stack   *Stack
	process *Process
}

// Trigger is what has invoked a function.
type Trigger string

// The triggers.
const (
	ConnectRoute    Trigger = "$connect"
	DefaultRoute    Trigger = "$default"
	DisconnectRoute Trigger = "$disconnect"
	HTTPRoute       Trigger = "HTTP"
	Queue           Trigger = "queue"
	Schedule        Trigger = "schedule"
	Direct          Trigger = "invoke"
)

// Process returns the process of the invocation. The first call takes an idle one, or starts one.
func (i *Invocation) Process() *Process {
	if i.process == nil {
		i.process = i.stack.takeIdle(i.Function)
	}
	if i.process == nil {
		i.process = i.stack.startProcess(i.Function)
	}
	return i.process
}

// Run calls the handler. As in Lambda, only the function's timeout interrupts it, and that kills its process.
func (i *Invocation) Run() ([]byte, error) {
	p := i.Process()
	p.runs++
	ctx, cancel := context.WithTimeout(i.stack.ctx, stackspec.Timeout(string(i.Function)))
	defer cancel()
	spare := context.AfterFunc(ctx, p.Kill)
	request := &lambdacontext.LambdaContext{AwsRequestID: fmt.Sprintf("%08d-0000-0000-0000-%012d", p.number, p.runs)}
	out, err := p.App.Invoke(lambdacontext.NewContext(ctx, request), i.Function, i.Payload)
	if !spare() || ctx.Err() != nil {
		p.Kill()
	}
	if p.isDead() {
		return nil, ErrKilled
	}
	return out, err
}

// Invoke invokes a function with an event of the caller's own.
func (s *Stack) Invoke(f wiring.Function, payload []byte) ([]byte, error) {
	return s.invoke(&Invocation{Function: f, Payload: payload})
}

func (s *Stack) invoke(i *Invocation) ([]byte, error) {
	if s.ctx.Err() != nil {
		return nil, ErrKilled
	}
	i.stack = s
	out, err := s.o.OnInvoke(i)
	if i.process == nil {
		return out, err
	}
	if i.process.isDead() {
		return nil, ErrKilled
	}
	s.release(i.process)
	return out, err
}

// takeIdle returns an idle process, or nil if the invocation needs a cold start. With IdleLife it takes the most
// recently used one. Otherwise it takes the oldest and never the only one, so that consecutive invocations share no
// memory.
func (s *Stack) takeIdle(f wiring.Function) *Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	reusesLast := s.o.IdleLife > 0
	idle := slices.DeleteFunc(s.idle[f], func(p *Process) bool {
		return p.isDead() || (reusesLast && time.Since(p.idleSince) > s.o.IdleLife)
	})
	s.idle[f] = idle
	switch last := len(idle) - 1; {
	case reusesLast && last >= 0:
		s.idle[f] = idle[:last]
		return idle[last]
	case last > 0:
		s.idle[f] = idle[1:]
		return idle[0]
	}
	return nil
}

func (s *Stack) release(p *Process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.idleSince = time.Now()
	s.idle[p.Function] = append(s.idle[p.Function], p)
}

func (s *Stack) startProcess(f wiring.Function) *Process {
	s.mu.Lock()
	s.started++
	p := &Process{Function: f, stack: s, number: s.started}
	told := s.told[f]
	s.mu.Unlock()
	p.grants = stackspec.Grants(string(s.configuredAs(f)), s.o.JobsQueue)
	backend := p.backend()
	if s.o.OnStart != nil {
		s.o.OnStart(p, &backend)
	}
	p.App = wiring.New(told, backend)
	p.App.Prepare(s.ctx, f)
	return p
}
