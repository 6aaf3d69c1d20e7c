package wiring

import "context"

// connect handles the $connect route, which admits or refuses a WebSocket connection. It also
// serves plain HTTP requests.
func (a *App) connect(ctx context.Context, payload []byte) (any, error) {
	var e event
	err := decode(payload, &e)
	if err == nil && fromSchedule(e.Source) {
		a.webApp() // a keep-warm call: build the web app now, while nobody is waiting
		return struct{}{}, nil
	}
	if err != nil || e.RequestContext.ConnectionID == "" {
		if r, ok := httpRequest(payload); ok {
			return a.serveHTTP(ctx, r)
		}
	}
	if err != nil {
		return nil, err
	}
	c, err := a.loadComponents(ctx)
	if err != nil {
		return nil, err
	}
	res, err := c.adapter.Connect(ctx, e.APIGatewayWebsocketProxyRequest)
	return offerRetries(e.APIGatewayWebsocketProxyRequest, res), err
}
