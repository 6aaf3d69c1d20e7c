package wiring

import (
	"context"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/wire/frameretry"
	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/queue/sqs"
)

// Message is the function that handles the frames, disconnects and jobs of each connection in order.
const Message Function = "message"

// message passes an event of functions/message to the method of its trigger.
func (a *App) message(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	switch {
	case e.fromSchedule():
		return noResult, a.warmMessage(ctx)
	case e.RequestContext.EventType == frameretry.GaveUp:
		return a.handleGaveUp(ctx, e.APIGatewayWebsocketProxyRequest), nil
	case e.fromQueue():
		return a.handleIngress(ctx, e.batch())
	}
	return a.handleDirect(ctx, e.APIGatewayWebsocketProxyRequest)
}

// handleGaveUp handles a binary front's report that it has given up on a frame, and writes the log line that the stack's
// alarm matches. It must not load the components, because they may be what has failed.
func (a *App) handleGaveUp(ctx context.Context, e events.APIGatewayWebsocketProxyRequest) events.APIGatewayProxyResponse {
	a.backend.Log.ErrorContext(ctx, apigw.GaveUpMessage, "conn", e.RequestContext.ConnectionID)
	return accepted
}

// handleIngress handles a batch from the ingress queue. The response lists the messages that SQS must deliver again.
func (a *App) handleIngress(ctx context.Context, batch events.SQSEvent) (events.SQSEventResponse, error) {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return events.SQSEventResponse{}, err
	}
	return a.ingress.Consume(ctx, batch, c.runIngress), nil
}

// runIngress handles one message of the ingress queue: a frame, a disconnect or a job.
func (c *components) runIngress(ctx context.Context, m sqs.Message) error {
	r, isRecord, err := record.Parse(m.Body)
	if err != nil {
		return err
	}
	if !isRecord {
		return c.runJob(ctx, m)
	}
	// The relay takes a peer's clean close as proof that it has read its messages. But API Gateway reports the same code
	// when the relay closes. If the table is down at that time, a job ahead of the disconnect records who closed. A
	// disconnect that overtakes that job, or is redelivered, cannot rely on it, so its close code is discarded.
	outOfOrder := m.Overtakes || m.Attempt > 1
	fromAPIGateway := r.Callback == "" // a binary front names its callback address
	if r.Event == record.Disconnect && fromAPIGateway && outOfOrder {
		r.Code = 0
	}
	r.Followed = m.Followed // later events of the connection are in this batch, and may be handled before a redelivery
	r.Redelivered = m.Attempt > 1
	return c.adapter.Handle(ctx, r, m.ID)
}

// giveUpFrame closes the connection of a frame that keeps failing, or of a record that cannot be read, so that the
// peer learns of the loss. It reports false for a job or a disconnect, which are retried.
func (a *App) giveUpFrame(ctx context.Context, m sqs.Message) (bool, error) {
	r, isRecord, err := record.Parse(m.Body)
	if err == nil && (!isRecord || r.Event != record.Message) {
		return false, nil
	}
	c, err := a.loadComponents(ctx)
	if err != nil {
		return false, err
	}
	err = c.adapter.GiveUp(ctx, r, m.Group)
	return err == nil, err
}

const (
	// overlapTime is how long a keep-warm call sleeps. It is assumed to exceed the gap between the schedule's two calls.
	overlapTime = 80 * time.Millisecond
	// overlapEveryMinutes is how often the keep-warm calls overlap. Lambda is reported to keep an idle
	// process for five minutes or more.
	overlapEveryMinutes = 5
)

// warmMessage handles the schedule's keep-warm call. A new connection queues two jobs at once, so two
// processes must be warm. The schedule therefore calls twice. Every few minutes both calls sleep, so that they overlap
// and Lambda has to use two processes.
func (a *App) warmMessage(ctx context.Context) error {
	if a.backend.Now().Minute()%overlapEveryMinutes != 0 {
		return nil
	}
	return backoff.Sleep(ctx, overlapTime)
}
