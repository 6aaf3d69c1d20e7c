package config

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
)

// A push credential is a file and the settings that belong to it, and those settings need a restart. If the relay took
// only the file, it would sign with a new APNs key under the old key's id, or send a new gateway's token to the old
// gateway. So a changed file is taken only if it fits the settings in force. That applies to a reload, and also when the
// file is read again because the provider refuses a push.

// errNeedsRestart says that a file has a new content, which the running relay does not take.
var errNeedsRestart = errors.New("the file's new content needs a restart")

// errUnverified says that the provider has not answered a check. Unlike a refusal, that calls for no restart.
var errUnverified = errors.New("the new key could not be checked, so reload again")

// apnsCheckLimit bounds the wait for APNs' answer about a new key. Pushes to iPhones wait meanwhile.
const apnsCheckLimit = 5 * time.Second

// ReloadablePushProviders makes the senders of a running relay. parse reads the settings again, see [Reparse].
func ReloadablePushProviders(v settings.Values, parse func() (settings.Values, error), o provider.Options) provider.Providers {
	// accept returns the rule for one file. verify checks what the settings cannot show.
	accept := func(file settings.Key[string], verify verifier, parts ...settings.Key[string]) verifier {
		return func(ctx context.Context, candidate push.Sender) error {
			// A mistake in another setting does not matter here, as long as these parts can be read.
			fresh, parseErr := parse()
			err := checkUnchanged(v, fresh, parts)
			if err != nil && parseErr != nil {
				return errors.New("the settings that belong to it cannot be read; correct them, and reload again")
			}
			if err == nil && verify != nil {
				err = verify(ctx, candidate)
			}
			if err == nil || errors.Is(err, errUnverified) {
				return err
			}
			o.Log.WarnContext(ctx, "keeping the old push credential until a restart", "setting", file.Name, "cause", err)
			return errNeedsRestart
		}
	}
	from := pushSources(v)
	from.APNs.Accept = accept(settings.PushAPNsKeyFile, verifyWithAPNs,
		settings.PushAPNsKeyID, settings.PushAPNsTeamID, settings.PushAPNsTopic, settings.PushAPNsEnvironment, settings.PushAPNsURL)
	from.FCM.Accept = accept(settings.PushFCMAccountFile, nil, settings.PushFCMURL)
	from.Gateway.Accept = accept(settings.PushGatewayTokenFile, nil, settings.PushGateway)
	return provider.From(v, from, o)
}

// verifier returns why a sender with a changed credential must not be used, or nil.
type verifier = func(ctx context.Context, candidate push.Sender) error

// checkUnchanged returns an error that names those of parts whose values differ.
func checkUnchanged(running, fresh settings.Values, parts []settings.Key[string]) error {
	var changed []string
	for _, part := range parts {
		if part.Of(running) != part.Of(fresh) {
			changed = append(changed, part.Name)
		}
	}
	if changed == nil {
		return nil
	}
	return fmt.Errorf("it belongs with %s, which a reload cannot change", strings.Join(changed, " and "))
}

// verifyWithAPNs asks APNs whether a key belongs to the id in force, without sending a push. Apple gives each key an id
// of its own, so a new key under an unchanged id is right only if the old file was the wrong one. More often the operator
// has yet to change the id, or has changed it in a flag or a variable, which the running process cannot see.
func verifyWithAPNs(ctx context.Context, candidate push.Sender) error {
	ctx, cancel := context.WithTimeout(ctx, apnsCheckLimit)
	defer cancel()
	err := candidate.(push.Checker).Check(ctx)
	if err == nil {
		return nil
	}
	if f, ok := errors.AsType[*push.Failure](err); ok && f.Cause == push.Refused {
		return fmt.Errorf("APNs refuses the new key with the %s in force: %w", settings.PushAPNsKeyID.Name, err)
	}
	return fmt.Errorf("%w: %w", errUnverified, err)
}
