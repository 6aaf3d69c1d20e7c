package wiring

import (
	"context"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/settings"
)

// disconnect handles the $disconnect route. It puts the event into the ingress queue, behind the
// connection's waiting frames. Without a queue no frames wait, so it handles the event at once.
// With the setting frame-function it also enqueues the frames of the $default route.
func (a *App) disconnect(ctx context.Context, payload []byte) (any, error) {
	var e events.APIGatewayWebsocketProxyRequest
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	if settings.IngressQueueURL.Of(a.values) == "" {
		c, err := a.loadComponents(ctx)
		if err != nil {
			return nil, err
		}
		return a.handleDirect(ctx, c, e)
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
