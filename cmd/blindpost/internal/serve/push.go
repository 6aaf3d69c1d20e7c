package serve

import (
	"context"
	"log/slog"

	"blindpost/cmd/blindpost/internal/config"
	"blindpost/shared/push/gateway"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// nodePush makes the senders, and reads who may use this relay as a push gateway; nil if
// nobody may. Mistakes in the files are found now.
func nodePush(ctx context.Context, v settings.Values, log *slog.Logger) (provider.Providers, *secret.Rotating, error) {
	p := config.PushProviders(v, log)
	if err := p.Read(ctx, v); err != nil {
		return p, nil, err
	}
	file := settings.PushGatewayClientsFile.Of(v)
	if file == "" {
		return p, nil, nil
	}
	clients := secret.New(secret.Options{Read: secret.File(file), Check: gateway.CheckClients, Log: log})
	if _, err := clients.All(ctx); err != nil {
		return p, nil, v.Wrong(settings.PushGatewayClientsFile, "%w", err)
	}
	return p, clients, nil
}

// tellPush says at the start who wakes phones.
func tellPush(v settings.Values, p provider.Providers, log *slog.Logger) {
	if len(p.ByPlatform) == 0 && settings.WebPush.Of(v) {
		log.Info("the web app is woken by Web Push; native apps are NOT woken: no push provider is configured for them")
		return
	}
	if len(p.ByPlatform) == 0 {
		log.Warn("sleeping phones are NOT woken: no push provider is configured",
			"hint", "with the keys of the app set push-apns-key-file or push-fcm-account-file, without them push-gateway; see docs/push.md")
		return
	}
	log.Info("sleeping phones are woken", "through", p.Describe())
}
