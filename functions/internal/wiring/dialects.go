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

// useDialects adds all dialects, and returns the one that serves HTTP too. A function that
// cannot read the roots of attestation refuses everything: that is noticed at the
// deployment, while a device without a valid attestation would not be.
func (a *App) useDialects(r *relay.Relay, skaldOptions skald.Options) (*agentknock.Dialect, error) {
	attestation, err := agentknock.AttestationFrom(a.values)
	if err != nil {
		return nil, err
	}
	messages := skald.New(r, skaldOptions)
	r.Use(messages)
	r.Use(pipe.New(r, messages))
	knock := agentknock.New(r, agentknock.Options{Limits: agentknock.LimitsFrom(a.values), RemoteIP: remoteIP, Attestation: attestation})
	r.Use(knock)
	if read := a.secret(settings.AelosSecretARN, settings.AelosSecretFile); read != nil {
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

func (a *App) skaldOptions() skald.Options {
	return skald.Options{
		Limits:      skald.LimitsFrom(a.values),
		PushText:    push.Text{Title: settings.PushTitle.Of(a.values), Body: settings.PushBody.Of(a.values)},
		Unreachable: a.braked.Load,
	}
}

// secret reads a secret from Secrets Manager or else from a file; nil if neither is set.
func (a *App) secret(arn, file settings.Key[string]) func(context.Context) (string, error) {
	if id := arn.Of(a.values); id != "" {
		return func(ctx context.Context) (string, error) { return a.backend.Secret(ctx, id) }
	}
	if name := file.Of(a.values); name != "" {
		return secret.File(name)
	}
	return nil
}

// maxFrame is the largest frame of any dialect.
func (a *App) maxFrame() int64 {
	return max(settings.MaxFrame.Of(a.values), settings.MaxLiveFrame.Of(a.values), settings.AelosMaxFrame.Of(a.values), agentknock.MaxFrame)
}
