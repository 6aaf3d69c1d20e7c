package costrun

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambdacontext"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/functions/internal/wiring"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/proof/apigwtest"
	"blindpost/shared/proof/cost"
	"blindpost/shared/proof/meter"
	"blindpost/shared/proof/sqstest"
	"blindpost/shared/push/sns"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

const (
	// maxAge is when API Gateway ends a connection.
	maxAge = 2 * time.Hour
	// sweepEvery is the schedule of the stack.
	sweepEvery    = time.Minute
	scheduleEvent = `{"source":"aws.events"}`
	androidApp    = "arn:aws:sns:eu-central-1:000000000000:app/GCM/blindpost"
)

// tunedMemory is what the stack gives connect and message, in MB.
const tunedMemory = 512

// build says how a stage differs from the default stack.
type build struct {
	frameFunction bool
	cold          bool // the schedule calls only the sweeper
	lazy          bool // a process prepares nothing while it starts
	// timed adds the delays that AWS does not charge for, and has connect and message compute as with so many MB of memory.
	timed  bool
	memory int
	// sharedProcessor has the concurrent requests of a timed process compute one after the other.
	sharedProcessor bool
}

// stage is the stack in one process and in the time of a bubble, with meters on all
// that AWS charges for.
type stage struct {
	t        *testing.T
	build    build
	api      *apigwtest.Emulator
	queues   *queues
	server   *sqstest.Server
	ingress  string // URL
	table    *meter.Table
	bytes    *sizes
	provider *provider
	log      *logbook
	config   settings.Values
	quotas   *quotas       // nil for none
	stop     chan struct{} // ends the schedule
	stopped  chan struct{}
	// disableAcks is for the peers that are made from now on.
	disableAcks bool
	killer      killer

	mu         sync.Mutex
	free       map[wiring.Function][]process
	made       int
	functions  map[string]cost.Function
	logged     int // by Lambda itself
	disconnect int // how many were told
}

// process is one that does nothing.
type process struct {
	app   *wiring.App
	life  *life
	since time.Time
}

// open builds a stage. connectionAge is when API Gateway ends a connection.
func open(t *testing.T, connectionAge time.Duration, q *quotas) *stage {
	return openSeeded(t, 1, connectionAge, q)
}

func openSeeded(t *testing.T, seed uint64, connectionAge time.Duration, q *quotas) *stage {
	return openBuilt(t, seed, connectionAge, q, build{})
}

func openBuilt(t *testing.T, seed uint64, connectionAge time.Duration, q *quotas, b build) *stage {
	s := &stage{
		t: t, build: b, server: sqstest.NewServer(1), provider: &provider{}, log: &logbook{},
		free: map[wiring.Function][]process{}, functions: map[string]cost.Function{},
		stop: make(chan struct{}), stopped: make(chan struct{}), quotas: q,
	}
	pollers := 0
	if q != nil {
		pollers = q.pollers
	}
	s.bytes = newSizes(mem.New(time.Now))
	s.table = meter.New(s.bytes)
	s.ingress = s.server.Create(sqstest.Queue{Name: "ingress.fifo", MaxReceive: 100, Visibility: 90 * time.Second, Concurrency: pollers})
	s.queues = &queues{API: s.server, names: map[string]string{s.ingress: "ingress"}, use: map[string]cost.Queue{}, quotas: q}
	var err error
	s.config, err = wiring.Load([]string{
		"BLINDPOST_TABLE=a table", "BLINDPOST_INGRESS_QUEUE_URL=" + s.ingress,
		"BLINDPOST_SNS_ANDROID_ARN=" + androidApp,
	}, wiring.Message)
	if err != nil {
		t.Fatal(err)
	}
	s.server.Serve(t, s.ingress, 30*time.Second, s.source(wiring.Message, s.ingress))
	routes := apigwtest.Config{
		Connect: q.route(true, b.route(s.function(wiring.Connect))), Disconnect: q.route(false, s.disconnected), Integration: s.sendToIngress,
		InMemory: true, MaxAge: connectionAge, Seed: seed,
		// The run prices a day without faults, and counts on each message that it sends.
		Dispatch: apigwtest.Dispatch{Ordered: true},
	}
	if b.frameFunction {
		routes.Integration = nil
		routes.Default = q.route(false, s.function(wiring.Disconnect))
	}
	s.api = apigwtest.Start(t, routes)
	s.api.Fail(func(string) int {
		if !q.request() {
			return http.StatusTooManyRequests
		}
		return 0
	})
	// Its address is none of API Gateway's own.
	if err := s.config.Set("", settings.Variable, "api-callback-url", s.api.Callback()); err != nil {
		t.Fatal(err)
	}
	go s.schedule()
	t.Cleanup(func() {
		close(s.stop)
		<-s.stopped
		s.api.Client().Transport.(*http.Transport).CloseIdleConnections()
	})
	return s
}

func (s *stage) backend(process int, l *life) wiring.Backend {
	var ids atomic.Uint64
	return wiring.Backend{
		Table: func(context.Context) (table.Table, error) { return slowTable{limitedTable{s.table, s.quotas}, l}, nil },
		SQS:   func(context.Context) (sqs.API, error) { return mortalQueues{s.queues, l}, nil },
		SNS:   func(context.Context) (sns.API, error) { return mortalProvider{s.provider, l}, nil },
		Connections: func(_ context.Context, endpoint string) (apigw.API, error) {
			return slowConnections{apigatewaymanagementapi.New(apigatewaymanagementapi.Options{
				BaseEndpoint: &endpoint, Region: "eu-central-1", HTTPClient: s.api.Client(),
				Credentials: credentials.NewStaticCredentialsProvider("id", "key", ""),
			}), l}, nil
		},
		LoadRoots: l.processor.loadRoots,
		Log:       slog.New(slog.NewJSONHandler(s.log, &slog.HandlerOptions{Level: slog.LevelInfo})),
		Now:       time.Now, Random: rand.Reader,
		NewID: func() string { return fmt.Sprintf("process%d.%d", process, ids.Add(1)) },
	}
}

// function is a Lambda function: the process that was used last, or a new one.
func (s *stage) function(f wiring.Function) apigwtest.Function {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		leave, ok := s.quotas.enter(string(f))
		if !ok {
			return nil, errThrottled
		}
		defer leave()
		s.build.wait(invocationTime)
		begin := time.Now()
		p, cold := s.take(f)
		if cold {
			time.Sleep(initTime)
		}
		if cold && !s.build.lazy {
			p.app.Prepare(ctx, f)
		}
		records := bytes.Count(payload, []byte(`"receiptHandle"`))
		memory := cmp.Or(s.build.memory, smallMemory)
		if f != wiring.Sweeper && string(payload) == scheduleEvent {
			memory = tunedMemory // the cautious workTime would charge for work that these calls do not do
		}
		time.Sleep(scaled(time.Duration(max(1, records))*workTime, memory))
		out, err := p.app.Invoke(lambdacontext.NewContext(ctx, &lambdacontext.LambdaContext{AwsRequestID: requestID}), f, payload)
		if err := p.life.step(stepReturn); err != nil {
			return nil, err
		}
		s.release(f, p, cold, time.Since(begin))
		return out, err
	}
}

// disconnected is the route $disconnect, which has a line in the access log.
func (s *stage) disconnected(ctx context.Context, payload []byte) ([]byte, error) {
	s.mu.Lock()
	s.disconnect++
	s.mu.Unlock()
	return s.function(wiring.Disconnect)(ctx, payload)
}

func (s *stage) take(f wiring.Function) (_ process, cold bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.free[f]
	for len(list) > 0 && time.Since(list[0].since) > idleLife {
		list = list[1:]
	}
	if n := len(list); n > 0 {
		s.free[f] = list[:n-1]
		return list[n-1], false
	}
	s.free[f] = nil
	s.made++
	l := &life{killer: &s.killer}
	if s.build.timed {
		l.processor = &processor{memory: s.build.memory, shared: s.build.sharedProcessor, lastUsed: map[service]time.Time{}}
	}
	return process{app: wiring.New(s.config, s.backend(s.made, l)), life: l}, true
}

func (s *stage) release(f wiring.Function, p process, cold bool, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.since = time.Now()
	s.free[f] = append(s.free[f], p)
	u := s.functions[string(f)]
	u.Calls++
	u.Milliseconds += float64((took + time.Millisecond - 1) / time.Millisecond)
	if cold {
		u.Cold++
	}
	s.functions[string(f)] = u
	s.logged += platformLog
}

// source makes a function of a queue. A batch was received with one request, and is
// deleted with another.
func (s *stage) source(f wiring.Function, url string) sqstest.Function {
	call := s.function(f)
	return func(ctx context.Context, e events.SQSEvent) (res events.SQSEventResponse, err error) {
		payload, err := json.Marshal(e)
		if err != nil {
			return res, err
		}
		size := 0
		for _, r := range e.Records {
			size += len(r.Body)
		}
		s.queues.count(url, func(u *cost.Queue) { u.Receives += requests(size) })
		if s.quotas != nil { // nobody pays for the time of these requests, but it keeps a poller busy
			time.Sleep(sendTime)
			defer time.Sleep(sendTime)
		}
		s.build.wait(queueTime)
		out, err := call(ctx, payload)
		if err != nil {
			return res, err
		}
		if err := json.Unmarshal(out, &res); err != nil {
			return res, err
		}
		if len(res.BatchItemFailures) < len(e.Records) {
			s.queues.count(url, func(u *cost.Queue) { u.Deletes++ })
		}
		return res, nil
	}
}

// sendToIngress is SQS as the integration of API Gateway calls it.
func (s *stage) sendToIngress(ctx context.Context, form url.Values) error {
	if !s.quotas.routed() {
		return errThrottled
	}
	s.build.wait(gatewayTime + sendTime)
	group, id, body := form.Get("MessageGroupId"), form.Get("MessageDeduplicationId"), form.Get("MessageBody")
	_, err := s.queues.put(ctx, &awssqs.SendMessageInput{
		QueueUrl: &s.ingress, MessageGroupId: &group, MessageDeduplicationId: &id, MessageBody: &body,
	})
	return err
}

func (s *stage) schedule() {
	defer close(s.stopped)
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	targets := []wiring.Function{wiring.Sweeper}
	if !s.build.cold {
		targets = append(targets, wiring.Connect, wiring.Message, wiring.Message)
	}
	for {
		select {
		case <-s.stop:
			return
		case <-tick.C:
			var wg sync.WaitGroup
			for _, f := range targets {
				wg.Go(func() { s.callOnSchedule(f) })
			}
			wg.Wait()
		}
	}
}

func (s *stage) callOnSchedule(f wiring.Function) {
	_, err := s.function(f)(context.Background(), []byte(scheduleEvent))
	if err != nil && !errors.Is(err, errThrottled) && !errors.Is(err, errKilled) {
		s.t.Errorf("%s failed on the schedule: %v", f, err)
	}
}
