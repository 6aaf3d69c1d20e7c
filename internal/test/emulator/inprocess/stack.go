// Package inprocess runs the deployed relay in one process: the four functions through [wiring.App.Invoke], behind
// emulators of Lambda, SQS, SNS and the schedule, over a table in memory. Its constants are those of package stackspec,
// and each function gets only the settings and permissions that the deployed one gets.
//
// It opens no socket, so it also runs in a testing/synctest bubble. The caller puts API Gateway in front of it:
//
//	stack, err := inprocess.New(inprocess.Options{})
//	t.Cleanup(stack.Close)
//	api := apigwtest.Start(t, stack.Routes())
//	err = stack.Start(api.Callback(), api.Connections())
package inprocess

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/internal/aws/functions"
	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/internal/test/util/memnet"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// Options say how a stack differs from the default one with SNS for iOS and Android.
type Options struct {
	// Env has settings of the functions, in the form of os.Environ.
	Env []string
	// Secrets is the content of Secrets Manager, by ARN.
	Secrets map[string]string
	// JobsQueue and FrameFunction are the stack's settings jobs-queue and frame-function.
	JobsQueue, FrameFunction bool
	// BinaryFront is the stack's setting binary-front; see [Stack.StartFront]. It raises the default of max-live-frame.
	BinaryFront bool
	// Direct leaves out the ingress queue, as a front does that keeps the order of frames itself. It implies JobsQueue.
	Direct bool
	// NoSchedule leaves it to the caller to call [Stack.Tick].
	NoSchedule bool
	// IdleLife, if set, makes Lambda reuse the process that ran last, and end those that were idle for so long. Otherwise
	// consecutive invocations never share a process, so that nothing can depend on what is in memory.
	IdleLife time.Duration

	// Table defaults to an empty table in memory.
	Table table.Table
	// Now is the clock of the functions and of the default table. Queues and timeouts use the real clock, or the bubble's.
	Now func() time.Time
	// Random defaults to crypto/rand. Seed seeds the queues.
	Random io.Reader
	Seed   uint64
	// Log defaults to none.
	Log *slog.Logger
	// RootCAs are the certificate authorities of mock push services.
	RootCAs *x509.CertPool

	// OnQueue may change a queue before it is created.
	OnQueue func(*sqstest.Queue)
	// OnStart may change the backend of a process before its cold start.
	OnStart func(*Process, *wiring.Backend)
	// OnInvoke runs in place of [Invocation.Run]. It may delay, refuse or repeat the invocation, or lose its result.
	OnInvoke func(*Invocation) ([]byte, error)
	// OnCall runs in place of each request of a living process to AWS or to the binary front, which do performs.
	OnCall func(ctx context.Context, c Call, do func() error) error
}

func (o Options) withDefaults() Options {
	o.JobsQueue = o.JobsQueue || o.Direct
	if o.BinaryFront {
		o.Env = slices.Concat(o.Env, []string{variable(settings.Fronts, frontCallback), variable(settings.CallbackSecretARN, callbackARN)})
		secrets := map[string]string{callbackARN: rand.Text()}
		maps.Copy(secrets, o.Secrets)
		o.Secrets = secrets
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Table == nil {
		o.Table = mem.New(o.Now)
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.OnInvoke == nil {
		o.OnInvoke = (*Invocation).Run
	}
	if o.OnCall == nil {
		o.OnCall = func(_ context.Context, _ Call, do func() error) error { return do() }
	}
	return o
}

// Stack is the functions and the services behind API Gateway.
type Stack struct {
	Table  table.Table
	SNS    *SNS
	Queues *sqstest.Server
	// Ingress and Jobs are the URLs of the queues, or "" for one that the stack lacks.
	Ingress, Jobs string
	// Settings has those of all functions together.
	Settings settings.Values

	o       Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	sources sync.WaitGroup

	toFront        *http.Transport
	frontCallbacks atomic.Pointer[memnet.Listener] // nil before StartFront

	mu          sync.Mutex
	connections apigw.API
	told        map[wiring.Function]settings.Values
	idle        map[wiring.Function][]*Process // in the order in which they became idle
	started     int
	denied      []string
}

// New makes a stack, which must not be invoked before [Stack.Start].
func New(o Options) (*Stack, error) {
	o = o.withDefaults()
	s := &Stack{
		Table: o.Table, SNS: newSNS(), Queues: sqstest.NewServer(o.Seed), o: o,
		told: map[wiring.Function]settings.Values{}, idle: map[wiring.Function][]*Process{},
	}
	s.toFront = &http.Transport{DialContext: s.dialFront}
	if !o.Direct {
		s.Ingress = s.createQueue("ingress.fifo", wiring.Message, stackspec.IngressReceives(o.JobsQueue))
	}
	if o.JobsQueue {
		s.Jobs = s.createQueue("jobs", wiring.Sweeper, stackspec.JobsReceives)
	}
	var err error
	s.Settings, err = s.loadSettings()
	if err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

func variable(setting settings.Named, value any) string {
	return fmt.Sprintf("%s=%v", settings.Variable(setting.It().Name), value)
}

// loadSettings adds to Options.Env what a deployment tells the functions.
func (s *Stack) loadSettings() (settings.Values, error) {
	env := slices.Concat(s.o.Env, []string{
		variable(settings.Table, "local"), variable(settings.IngressQueueURL, s.Ingress), variable(settings.JobsQueueURL, s.Jobs),
	})
	chosen, err := wiring.Load(env, wiring.Message)
	if err != nil {
		return chosen, err
	}
	addDefault := func(setting settings.Named, value any, alternatives ...settings.Named) {
		if !chosen.IsSet(setting) && !slices.ContainsFunc(alternatives, chosen.IsSet) {
			env = append(env, variable(setting, value))
		}
	}
	addDefault(settings.Admission, settings.AdmissionOpen) // it listens only on loopback
	addDefault(settings.IngressAttempts, stackspec.IngressAttempts)
	addDefault(settings.MaxLiveFrame, functions.MaxFrame, settings.Fronts)
	addDefault(settings.SNSIOS, IOSApplication, settings.PushAPNsKeyARN, settings.PushGateway)
	addDefault(settings.SNSAndroid, AndroidApplication, settings.PushFCMAccountARN, settings.PushGateway)
	return wiring.Load(env, wiring.Message)
}

// Start gives the functions the address and the client of API Gateway's @connections, and starts the event sources and
// the schedule.
func (s *Stack) Start(callback string, connections apigw.API) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connections = connections
	for _, f := range []wiring.Function{wiring.Connect, wiring.Message, wiring.Disconnect, wiring.Sweeper, wiring.Control, wiring.Reader} {
		told, err := wiring.Load(s.environment(f, callback), f)
		if err != nil {
			return fmt.Errorf("functions/%s: %w", f, err)
		}
		s.told[f] = told
	}
	s.poll(s.Ingress, wiring.Message)
	s.poll(s.Jobs, wiring.Sweeper)
	if !s.o.NoSchedule {
		s.sources.Go(s.schedule)
	}
	return nil
}

// configuredAs returns the function whose settings and role f has.
func (s *Stack) configuredAs(f wiring.Function) wiring.Function {
	if f == wiring.Disconnect && s.o.Direct {
		return wiring.Message // without a queue, it handles the end of a connection itself
	}
	return f
}

// environment has only the settings that are declared to be read by f, as in a deployment.
func (s *Stack) environment(f wiring.Function, callback string) []string {
	told := s.Settings.Told(s.configuredAs(f).Reader())
	told[settings.APICallbackURL.Name] = callback
	var env []string
	for name, value := range told {
		env = append(env, settings.Variable(name)+"="+value)
	}
	return env
}

// Close kills all processes, and waits for the event sources and the schedule to end.
func (s *Stack) Close() {
	s.cancel()
	s.sources.Wait()
}
