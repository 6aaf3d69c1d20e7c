package inprocess

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
)

// Routes returns the integrations of the WebSocket API, and the stack's clock.
func (s *Stack) Routes() apigwtest.Config {
	routes := apigwtest.Config{
		Connect:    s.route(ConnectRoute, wiring.Connect),
		Disconnect: s.route(DisconnectRoute, wiring.Disconnect),
		Now:        s.o.Now,
	}
	switch {
	case s.o.Direct:
		routes.Default = s.route(DefaultRoute, wiring.Message)
	case s.o.FrameFunction:
		routes.Default = s.route(DefaultRoute, wiring.Disconnect)
	default:
		routes.Integration = s.sendToIngress
	}
	return routes
}

func (s *Stack) route(route Trigger, f wiring.Function) apigwtest.Function {
	return func(_ context.Context, payload []byte) ([]byte, error) {
		return s.invoke(&Invocation{Function: f, Trigger: route, Payload: payload})
	}
}

// Disconnect has the functions handle the end of a connection that no front holds any more, such as one that a table
// has kept from an earlier stack at the same address. It bypasses the queue, so it returns when that is done.
func (s *Stack) Disconnect(c gateway.Conn) error {
	id, callback, _ := strings.Cut(string(c), "@")
	e := events.APIGatewayWebsocketProxyRequest{
		RequestContext: events.APIGatewayWebsocketProxyRequestContext{EventType: record.Disconnect, ConnectionID: id},
	}
	if strings.HasSuffix(callback, frontCallback) {
		e.StageVariables = map[string]string{record.CallbackVariable: frontCallback}
	}
	return s.invokeJSON(&Invocation{Function: wiring.Message, Trigger: DisconnectRoute}, e, new(events.APIGatewayProxyResponse))
}

// sendToIngress is SQS as the integration of API Gateway calls it.
func (s *Stack) sendToIngress(ctx context.Context, form url.Values) error {
	_, err := s.Queues.SendMessage(ctx, &awssqs.SendMessageInput{
		QueueUrl:               &s.Ingress,
		MessageGroupId:         new(form.Get("MessageGroupId")),
		MessageDeduplicationId: new(form.Get("MessageDeduplicationId")),
		MessageBody:            new(form.Get("MessageBody")),
	})
	return err
}

func (s *Stack) createQueue(name string, reader wiring.Function, receives int) string {
	q := sqstest.Queue{
		Name:        name,
		Visibility:  stackspec.Visibility(string(reader)),
		MaxReceive:  receives,
		BatchSize:   stackspec.BatchSize,
		Concurrency: int(settings.MaxConcurrency[string(reader)].Of(settings.Defaults())),
	}
	if s.o.OnQueue != nil {
		s.o.OnQueue(&q)
	}
	return s.Queues.Create(q)
}

// poll starts the event source of a queue, if the stack has that queue.
func (s *Stack) poll(queueURL string, f wiring.Function) {
	if queueURL == "" {
		return
	}
	deliver := func(_ context.Context, e events.SQSEvent) (response events.SQSEventResponse, err error) {
		err = s.invokeJSON(&Invocation{Function: f, Trigger: Queue, Batch: e.Records}, e, &response)
		return response, err
	}
	// Invocation.Run enforces the function's timeout. The source also waits for a cold start.
	s.sources.Go(func() { s.Queues.Poll(s.ctx, queueURL, stackspec.Visibility(string(f)), deliver) })
}

func (s *Stack) invokeJSON(i *Invocation, event, response any) (err error) {
	i.Payload, err = json.Marshal(event)
	if err != nil {
		return err
	}
	out, err := s.invoke(i)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, response)
}

func (s *Stack) schedule() {
	ticker := time.NewTicker(stackspec.ScheduleEvery)
	defer ticker.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-ticker.C:
			// EventBridge neither waits for the last round nor retries it, and a function logs its own failure.
			s.sources.Go(func() { _ = s.Tick() })
		}
	}
}

// Tick is one round of the schedule. It invokes all targets at once, and waits for them.
func (s *Stack) Tick() error {
	targets := stackspec.ScheduleTargets()
	failures := make([]error, len(targets))
	var wg sync.WaitGroup
	for n, name := range targets {
		wg.Go(func() { failures[n] = s.invokeOnSchedule(wiring.Function(name)) })
	}
	wg.Wait()
	return errors.Join(failures...)
}

// Sweep is a round of the schedule without the targets that only keep a process warm.
func (s *Stack) Sweep() error { return s.invokeOnSchedule(wiring.Sweeper) }

func (s *Stack) invokeOnSchedule(f wiring.Function) error {
	_, err := s.invoke(&Invocation{Function: f, Trigger: Schedule, Payload: []byte(`{"source":"aws.events"}`)})
	return err
}
