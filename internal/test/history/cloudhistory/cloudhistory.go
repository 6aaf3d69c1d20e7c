// Package cloudhistory runs the histories of the cloud on the local stack: the deployed handlers and SQS consumer, in
// several processes, behind the emulator of API Gateway. It adds only the faults, and opens no socket.
package cloudhistory

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/history"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
)

// A history is the record of one randomized run of clients and faults, which package history checks against the delivery
// guarantees. Its plan is the seeded schedule of that run.

const (
	aelosSecretARN = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:aelos" //nolint:gosec // it names a secret of the emulator
	// edge puts CloudFront in front of the API, because Agentknock and Aelos need paths.
	edge = "the header that CloudFront adds"
)

// Planted is a deliberate bug, with which a test proves that the checkers can find it. The zero value is no bug.
type Planted struct {
	// Relay changes the table, the queue or the front of each process. core returns its relay, once that runs.
	Relay func(o *relay.Options, core func() *relay.Relay)
	// Run replaces [inprocess.Invocation.Run].
	Run func(*inprocess.Invocation) ([]byte, error)
}

// cloud is the relay of one history.
type cloud struct {
	*faultinjector.Injector
	*faultinjector.Pipes
	plan    history.Plan
	planted Planted
	random  *seeded
	stack   *inprocess.Stack

	mu        sync.Mutex
	outages   map[history.Step]bool // those that are active
	postsFail map[string]time.Time  // until when, by connection
}

// Start starts the stack in the bubble of t.
func Start(t *testing.T, p history.Plan, planted Planted) history.Relay {
	if planted.Run == nil {
		planted.Run = (*inprocess.Invocation).Run
	}
	c := &cloud{
		Injector: faultinjector.New(p), Pipes: faultinjector.NewPipes(), plan: p, planted: planted, random: newSeeded(p.Seed),
		outages: map[history.Step]bool{}, postsFail: map[string]time.Time{},
	}
	var err error
	c.stack, err = inprocess.New(inprocess.Options{
		Env: environment(p), Secrets: map[string]string{aelosSecretARN: history.AelosSecret}, JobsQueue: c.OneIn(4),
		Now: c.Now, Random: c.random, Seed: p.Seed, IdleLife: c.idleLife(),
		OnStart: c.coldStart, OnInvoke: c.invoke, OnCall: c.call,
	})
	if err != nil {
		t.Fatal(err)
	}
	api := c.newGateway()
	t.Cleanup(func() {
		c.stack.Close()
		c.Crash()
		api.Close()
		for _, denied := range c.stack.Denied() {
			t.Error(denied)
		}
	})
	if err := c.stack.Start(api.Callback(), api.Connections()); err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.Handle("GET /", api)
	routes.Handle("POST /", c.stack.EndpointsAPI(edge))
	server := &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(c.Pipes) }() // it ends with the listener
	return c
}

// idleLife lets half of the histories reuse warm processes, whose caches may be stale. In the others, consecutive
// invocations share no memory.
func (c *cloud) idleLife() time.Duration {
	if c.OneIn(2) {
		return 0
	}
	return 6 * time.Minute
}

func environment(p history.Plan) (env []string) {
	chosen := faultinjector.Settings(p)
	for _, setting := range settings.All(settings.Binary) {
		if setting.Readers&settings.Functions == 0 {
			delete(chosen, setting.Name)
		}
	}
	chosen[settings.AelosSecretARN.Name] = aelosSecretARN
	chosen[settings.App.Name] = "false" // no peer loads the web app, and each process would build it
	for name, value := range chosen {
		env = append(env, settings.Variable(name)+"="+value)
	}
	return env
}

func (c *cloud) newGateway() *apigwtest.Emulator {
	config := c.stack.Routes()
	config.Edge = edge
	config.Seed = c.plan.Seed
	config.Dispatch = apigwtest.Dispatch{Ordered: c.plan.Ordered, Jitter: history.DispatchJitter}
	config.IdleTimeout = 10 * time.Minute
	config.CloseWait = c.RandomDuration(time.Second)
	config.PingsAreActivity = c.OneIn(2)
	config.PostsAreNoActivity = c.OneIn(2)
	return apigwtest.New("localhost", config)
}

func (c *cloud) coldStart(p *inprocess.Process, backend *wiring.Backend) {
	backend.Jitter = c.random.Float64
	backend.Adjust = func(o *relay.Options, s *skald.Options) {
		o.DrainFrames = faultinjector.BatchSize(c.plan)
		s.Step = faultinjector.BatchSize(c.plan)
		if c.plan.Protocol == history.Agentknock {
			o.Pusher = &c.Provider // SNS cannot address its devices, and FCM would need a socket
		}
		if c.planted.Relay == nil {
			return
		}
		c.planted.Relay(o, func() *relay.Relay {
			r, _ := p.App.Relay(context.Background()) // it runs, so it has been made
			return r
		})
	}
}

// Pushes implements history.Relay.
func (c *cloud) Pushes() int { return c.Injector.Pushes() + len(c.stack.SNS.Pushes()) }

// PushesTo returns the payloads of the pushes to a token, for package history.
func (c *cloud) PushesTo(token string) []string {
	payloads := c.Injector.PushesTo(token)
	for _, p := range c.stack.SNS.Pushes() {
		if p.Token == token {
			payloads = append(payloads, string(p.Payload))
		}
	}
	return payloads
}
