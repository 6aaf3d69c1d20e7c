package wiring

import (
	"context"
	"errors"
	"time"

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

// giveUpTime is what closing the connection of a lost frame may take; it fits into
// the time that a consumer keeps back at the end.
const giveUpTime = time.Second

// fromIngress handles a frame, the end of a connection, or a job. A frame that cannot
// be handled, or not even be read, ends its connection.
func (a *App) fromIngress(ctx context.Context, c *core, m sqs.Message) error {
	r, ok, err := record.Parse(m.Body)
	if err == nil && !ok {
		return c.run(ctx, m)
	}
	if err == nil {
		err = c.adapter.Handle(ctx, r, m.ID)
	}
	if err != nil && m.Last {
		// The frame may have used up the time of ctx.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveUpTime)
		defer cancel()
		return errors.Join(err, c.adapter.GiveUp(ctx, r, m.Group))
	}
	return err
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
