package main

import (
	"context"
	"log/slog"
	"time"

	"blindpost/shared/push/gateway"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// checkPush finds settings of push that contradict each other.
func (c *faults) checkPush() {
	c.Add(provider.CheckSettings(c.WithoutDefaults(), settings.PushAPNsKeyFile, settings.PushFCMAccountFile, settings.PushGatewayTokenFile))
	c.When(c.IsSet(settings.PushGatewayClientsFile) && !c.IsSet(settings.PushAPNsKeyFile) && !c.IsSet(settings.PushFCMAccountFile),
		settings.PushGatewayClientsFile, "a push gateway needs %s or %s", settings.PushAPNsKeyFile, settings.PushFCMAccountFile)
}

// credential is a credential in a file.
func credential(v settings.Values, n settings.Key[string]) provider.Credential {
	c := provider.Credential{Key: n}
	if file := n.Of(v); file != "" {
		c.Read = secret.File(file)
	}
	return c
}

// providers makes the senders that the settings ask for.
func providers(v settings.Values, log *slog.Logger) provider.Providers {
	return provider.From(v, provider.Sources{
		APNs: credential(v, settings.PushAPNsKeyFile), FCM: credential(v, settings.PushFCMAccountFile),
		Gateway: credential(v, settings.PushGatewayTokenFile),
	}, provider.Options{Now: time.Now, Log: log})
}

// nodePush makes the senders, and reads who may use this relay as a push gateway; nil if
// nobody may. Mistakes in the files are found now.
func nodePush(ctx context.Context, v settings.Values, log *slog.Logger) (provider.Providers, *secret.Rotating, error) {
	p := providers(v, log)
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
func tellPush(p provider.Providers, log *slog.Logger) {
	if len(p.ByPlatform) == 0 {
		log.Warn("sleeping phones are NOT woken: no push provider is configured",
			"hint", "with the keys of the app set push-apns-key-file or push-fcm-account-file, without them push-gateway; see docs/operations.md")
		return
	}
	log.Info("sleeping phones are woken", "through", p.Describe())
}
