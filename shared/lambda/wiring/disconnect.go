package wiring

import (
	"context"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/gateway/apigw"
)

// Disconnect is the function that queues a disconnect behind its connection's frames.
const Disconnect Function = "disconnect"

// disconnect passes an event of functions/disconnect to the method that handles it. The event is a $disconnect or, with
// the setting frame-function, a frame of the $default route.
func (a *App) disconnect(ctx context.Context, payload []byte) (any, error) {
	var e events.APIGatewayWebsocketProxyRequest
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	if !a.hasIngressQueue() {
		return a.handleDirect(ctx, e) // no earlier frames can be waiting
	}
	return a.enqueue(ctx, e)
}

// enqueue puts a disconnect or a frame into the ingress queue, behind the waiting frames of its connection. It must not
// load the components, because a function that only enqueues need not be given a table.
func (a *App) enqueue(ctx context.Context, e events.APIGatewayWebsocketProxyRequest) (events.APIGatewayProxyResponse, error) {
	r, err := apigw.RecordOf(e)
	if err != nil {
		return events.APIGatewayProxyResponse{}, err
	}
	body, err := r.Encode()
	if err != nil {
		return events.APIGatewayProxyResponse{}, err
	}
	return accepted, a.queue.SendOrdered(ctx, r.ConnectionID, body)
}
