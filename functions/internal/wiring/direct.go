package wiring

import (
	"context"
	"errors"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/frameretry"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
)

// offerRetries tells a binary front that it may retry the frames of an accepted connection.
func offerRetries(e events.APIGatewayWebsocketProxyRequest, res events.APIGatewayProxyResponse) events.APIGatewayProxyResponse {
	if e.StageVariables[record.CallbackVariable] == "" || res.StatusCode/100 != 2 {
		return res
	}
	if res.Headers == nil {
		res.Headers = map[string]string{}
	}
	res.Headers[frameretry.Header] = "true"
	return res
}

// handleDirect handles an event that has bypassed the ingress queue. Its front (the server that holds the WebSocket)
// keeps frames in order. Unless the front says that it retries, a frame that fails closes its connection.
func (a *App) handleDirect(ctx context.Context, c *components, e events.APIGatewayWebsocketProxyRequest) (any, error) {
	r, err := apigw.RecordOf(e)
	if err != nil {
		return nil, err
	}
	attempt := e.StageVariables[frameretry.Variable]
	r.Retried = attempt == frameretry.Repeat
	r.Redelivered = r.Retried
	err = c.adapter.Handle(ctx, r, "")
	switch {
	case err == nil:
		return accepted, nil
	case attempt == "":
		return nil, errors.Join(err, c.adapter.GiveUp(ctx, r, r.ConnectionID))
	case errors.Is(err, frameretry.ErrUnsafe):
		return events.APIGatewayProxyResponse{StatusCode: frameretry.StatusUnsafe}, nil
	}
	return nil, err
}
