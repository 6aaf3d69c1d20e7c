package wiring

import (
	"context"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/remote/callback"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// frontClients returns a constructor of the clients through which the functions post to, and close, the connections of
// a binary front (`blindpost serve --lambda`). The clients share one secret and one transport. It returns nil if no
// binary front is configured.
func (a *App) frontClients() func(context.Context, string) (apigw.RemoteFront, error) {
	if len(settings.Fronts.Of(a.values)) == 0 {
		return nil
	}
	// Long refuses a secret that is empty or too short.
	shared := secret.New(secret.Options{Read: a.secretReader(settings.CallbackSecretARN, settings.CallbackSecretFile), Long: true, Now: a.backend.Now, Log: a.backend.Log})
	transport := a.backend.FrontTransport
	if transport == nil {
		transport = callback.NewTransport()
	}
	return func(_ context.Context, address string) (apigw.RemoteFront, error) {
		return callback.NewClient(address, shared, transport), nil
	}
}
