package config

import (
	"log/slog"
	"time"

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

func pushSources(v settings.Values) provider.Sources {
	return provider.Sources{
		APNs: credential(v, settings.PushAPNsKeyFile), FCM: credential(v, settings.PushFCMAccountFile),
		Gateway: credential(v, settings.PushGatewayTokenFile),
	}
}

// PushProviders makes the senders that the settings ask for. A relay uses [ReloadablePushProviders].
func PushProviders(v settings.Values, log *slog.Logger) provider.Providers {
	return provider.From(v, pushSources(v), provider.Options{Now: time.Now, Log: log})
}
