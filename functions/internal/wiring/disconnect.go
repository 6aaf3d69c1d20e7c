package wiring

import (
	"context"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/settings"
)

// disconnect puts the end of a connection into the ingress queue, behind the frames that
// still wait there. Without a queue none do. With the setting frame-function it queues the frames too.
func (a *App) disconnect(ctx context.Context, payload []byte) (any, error) {
	var e events.APIGatewayWebsocketProxyRequest
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	if settings.IngressQueueURL.Of(a.values) == "" {
		c, err := a.core(ctx)
		if err != nil {
			return nil, err
		}
		return a.direct(ctx, c, e)
	}
	r, err := apigw.RecordOf(e)
	if err != nil {
		return nil, err
	}
	body, err := r.Encode()
	if err != nil {
		return nil, err
	}
	return accepted, a.queue.SendOrdered(ctx, r.ConnectionID, body)
}
