package wiring

import (
	"context"
	"errors"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/queue/sqs"
)

// message handles what is in the ingress queue, or a frame that the front gives
// to it directly.
func (a *App) message(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	if fromSchedule(e.Source) {
		return struct{}{}, a.stayWarm(ctx)
	}
	c, err := a.core(ctx)
	if err != nil {
		return nil, err
	}
	batch, fromQueue := e.ofQueue()
	if !fromQueue {
		return a.direct(ctx, c, e.APIGatewayWebsocketProxyRequest)
	}
	return a.ingress.Consume(ctx, batch, func(ctx context.Context, m sqs.Message) error {
		return a.fromIngress(ctx, c, m)
	}), nil
}

// fromIngress handles a frame, the end of a connection, or a job.
func (a *App) fromIngress(ctx context.Context, c *core, m sqs.Message) error {
	r, isRecord, err := record.Parse(m.Body)
	if err != nil {
		return err
	}
	if !isRecord {
		return c.run(ctx, m)
	}
	// While the table is down, a job ahead of the disconnect records that a close was ours. That job may not have
	// succeeded if it is overtaken, or has gone to the dead letters. API Gateway's code must then confirm nothing.
	outOfOrder := m.Overtakes || m.Attempt > 1
	if r.Event == record.Disconnect && r.Callback == "" && outOfOrder {
		r.Code = 0
	}
	return c.adapter.Handle(ctx, r, m.ID)
}

// giveUpFrame closes the connection of a frame that keeps failing, or of a record that cannot be read, so that the
// peer learns of the loss. It reports false for a job or a disconnect, which are retried.
func (a *App) giveUpFrame(ctx context.Context, m sqs.Message) (bool, error) {
	r, isRecord, err := record.Parse(m.Body)
	if err == nil && (!isRecord || r.Event != record.Message) {
		return false, nil
	}
	c, err := a.core(ctx)
	if err != nil {
		return false, err
	}
	err = c.adapter.GiveUp(ctx, r, m.Group)
	return err == nil, err
}

// direct handles an event of a front that keeps the order of frames itself and
// does not try again: a frame that fails ends its connection.
func (a *App) direct(ctx context.Context, c *core, e events.APIGatewayWebsocketProxyRequest) (any, error) {
	r, err := apigw.RecordOf(e)
	if err != nil {
		return nil, err
	}
	if err := c.adapter.Handle(ctx, r, ""); err != nil {
		return nil, errors.Join(err, c.adapter.GiveUp(ctx, r, r.ConnectionID))
	}
	return accepted, nil
}
