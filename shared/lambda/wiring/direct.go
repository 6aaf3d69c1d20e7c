package wiring

import (
	"context"
	"errors"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
)

// This file handles the events that a front passes straight to a function, without the ingress queue. A binary front
// does that, and retries the frames that fail itself; package frameretry describes how the two sides agree on it.

// offerRetries tells a binary front that it may retry the frames of an accepted connection.
func offerRetries(e events.APIGatewayWebsocketProxyRequest, res events.APIGatewayProxyResponse) events.APIGatewayProxyResponse {
	fromAPIGateway := e.StageVariables[record.CallbackVariable] == "" // a binary front names its callback address
	if fromAPIGateway || res.StatusCode/100 != 2 {
		return res
	}
	if res.Headers == nil {
		res.Headers = map[string]string{}
	}
	res.Headers[frameretry.Header] = "true"
	return res
}

// handleDirect handles a frame or a disconnect that has bypassed the ingress queue. Its front keeps frames in order.
func (a *App) handleDirect(ctx context.Context, e events.APIGatewayWebsocketProxyRequest) (events.APIGatewayProxyResponse, error) {
	var none events.APIGatewayProxyResponse
	c, err := a.loadComponents(ctx)
	if err != nil {
		return none, err
	}
	r, err := apigw.RecordOf(e)
	if err != nil {
		return none, err
	}
	// A front that retries says in this variable whether this is its first attempt. Other fronts leave it out.
	attempt := e.StageVariables[frameretry.Variable]
	frontRetries := attempt != ""
	r.Retried = attempt == frameretry.Repeat
	r.Redelivered = r.Retried
	const noDeliveryID = "" // only a queue's message has one
	err = c.adapter.Handle(ctx, r, noDeliveryID)
	switch {
	case err == nil:
		return accepted, nil
	case !frontRetries:
		// Nobody will deliver the frame again. If its connection stayed open, the peer would not learn of the loss, and
		// its later frames would be handled as if none were missing.
		return none, errors.Join(err, c.adapter.GiveUp(ctx, r, r.ConnectionID))
	case errors.Is(err, frameretry.ErrUnsafe):
		// The handler refuses to run this frame again. The status tells the front to give it up instead of retrying.
		return events.APIGatewayProxyResponse{StatusCode: frameretry.StatusUnsafe}, nil
	}
	return none, err
}
