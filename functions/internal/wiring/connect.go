package wiring

import "context"

// connect admits a connection, or serves a request that is no WebSocket.
func (a *App) connect(ctx context.Context, payload []byte) (any, error) {
	var e event
	err := decode(payload, &e)
	if err == nil && fromSchedule(e.Source) {
		a.webApp() // the call only keeps this process warm, so nobody waits for it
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
	c, err := a.core(ctx)
	if err != nil {
		return nil, err
	}
	return c.adapter.Connect(ctx, e.APIGatewayWebsocketProxyRequest)
}
