package wiring

import (
	"context"

	"github.com/aws/aws-lambda-go/events"
)

// Connect is the function that admits connections, and serves HTTP.
const Connect Function = "connect"

// connect passes an event of functions/connect to the method of its trigger.
func (a *App) connect(ctx context.Context, payload []byte) (any, error) {
	var e event
	err := decode(payload, &e)
	if err == nil && e.fromSchedule() {
		a.warmConnect()
		return noResult, nil
	}
	// An HTTP request has a structure of its own, so it may be valid although it does not decode as an event.
	if err != nil || !e.fromWebSocket() {
		if r, ok := httpRequest(payload); ok {
			return a.handleHTTP(ctx, r)
		}
	}
	if err != nil {
		return nil, err
	}
	return a.handleConnect(ctx, e.APIGatewayWebsocketProxyRequest)
}

// handleConnect handles the $connect route, which accepts or refuses a WebSocket connection.
func (a *App) handleConnect(ctx context.Context, e events.APIGatewayWebsocketProxyRequest) (events.APIGatewayProxyResponse, error) {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return events.APIGatewayProxyResponse{}, err
	}
	res, err := c.adapter.Connect(ctx, e)
	return offerRetries(e, res), err // tells a binary front that it may retry frames that fail; see direct.go
}

// warmConnect handles the schedule's keep-warm call. It builds the web app now, while nobody is waiting for it.
func (a *App) warmConnect() { a.webApp() }
