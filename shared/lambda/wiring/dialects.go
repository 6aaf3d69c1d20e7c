package wiring

import (
	"context"

	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/pipe"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// This file registers the protocols with the relay, each configured from the settings.

// useDialects registers all protocols with the relay, and returns Agentknock, which also serves
// HTTP. Aelos is registered only if it has a secret.
//
// If Agentknock's attestation roots cannot be read, it fails, and so does every request that needs the relay.
// An operator notices that at deployment, but would not notice a device that was accepted unchecked.
func (a *App) useDialects(r *relay.Relay, messages *skald.Dialect) (*agentknock.Dialect, error) {
	attestation, err := agentknock.AttestationFrom(a.values)
	if err != nil {
		return nil, err
	}
	r.Use(messages)
	r.Use(pipe.New(r, messages))
	knock := agentknock.New(r, agentknock.Options{Limits: agentknock.LimitsFrom(a.values), RemoteIP: remoteIP, Attestation: attestation})
	r.Use(knock)
	if read := a.secretReader(settings.AelosSecretARN, settings.AelosSecretFile); read != nil {
		controller, err := aelos.ControllerFrom(a.values)
		if err != nil {
			return nil, err
		}
		secrets := secret.New(secret.Options{Read: read, Check: aelos.CheckAnySecret, Now: a.backend.Now, Log: a.backend.Log})
		r.Use(aelos.New(r, aelos.Options{
			Limits: aelos.LimitsFrom(a.values), Secrets: secrets.All, Path: settings.AelosPath.Of(a.values), Controller: controller,
		}))
	}
	return knock, nil
}

// skaldOptions returns Skald's options, which a test may still change through Backend.Adjust.
func (a *App) skaldOptions() skald.Options {
	return skald.Options{
		Limits:      skald.LimitsFrom(a.values),
		PushText:    push.Text{Title: settings.PushTitle.Of(a.values), Body: settings.PushBody.Of(a.values)},
		Unreachable: a.braked.Load, // no agent can check in then, so no alarm may fire
	}
}

// secretReader returns a function that reads a secret from Secrets Manager, or else from a file. It
// returns nil if neither setting is set.
func (a *App) secretReader(arn, file settings.Key[string]) func(context.Context) (string, error) {
	if id := arn.Of(a.values); id != "" {
		return func(ctx context.Context) (string, error) { return a.backend.Secret(ctx, id) }
	}
	if name := file.Of(a.values); name != "" {
		return secret.File(name)
	}
	return nil
}

// maxFrame returns the largest frame size that any protocol allows.
func (a *App) maxFrame() int64 {
	return max(settings.MaxFrame.Of(a.values), settings.MaxLiveFrame.Of(a.values), settings.AelosMaxFrame.Of(a.values), agentknock.MaxFrame)
}
