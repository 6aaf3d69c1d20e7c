package wiring

import (
	"context"

	"blindpost/internal/frameretry"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/queue/sqs"
)

// message handles a batch from the ingress queue, or a single frame that a front sends directly.
func (a *App) message(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	if fromSchedule(e.Source) {
		return struct{}{}, a.stayWarm(ctx)
	}
	if e.RequestContext.EventType == frameretry.GaveUp {
		a.backend.Log.ErrorContext(ctx, apigw.GaveUpMessage, "conn", e.RequestContext.ConnectionID)
		return accepted, nil
	}
	c, err := a.loadComponents(ctx)
	if err != nil {
		return nil, err
	}
	batch, fromQueue := e.queueBatch()
	if !fromQueue {
		return a.handleDirect(ctx, c, e.APIGatewayWebsocketProxyRequest)
	}
	return a.ingress.Consume(ctx, batch, func(ctx context.Context, m sqs.Message) error {
		return a.fromIngress(ctx, c, m)
	}), nil
}

// fromIngress handles one message of the ingress queue: a frame, a disconnect or a job.
func (a *App) fromIngress(ctx context.Context, c *components, m sqs.Message) error {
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
	if r.Event == record.Disconnect && r.Callback == "" && outOfOrder {
		r.Code = 0
	}
	r.Followed = m.Followed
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
