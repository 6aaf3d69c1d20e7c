// Package provider makes the senders that the settings ask for: to APNs and FCM directly,
// or through a push gateway for the platforms without keys.
package provider

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"blindpost/internal/util/textfile"
	"blindpost/shared/push"
	"blindpost/shared/push/apns"
	"blindpost/shared/push/fcm"
	"blindpost/shared/push/gateway"
	"blindpost/shared/settings"
)

// throughGateway is the name of the sender that has no keys.
const throughGateway = "push gateway"

// Credential is a sender's secret: the setting that locates it, and a function that reads it.
type Credential struct {
	settings.Key[string]
	Read func(ctx context.Context) (string, error) // nil if the setting is not set
	// Accept, if it is set, decides whether a changed secret replaces the one in use. candidate is a sender with the
	// changed secret. After an error the previous secret stays in use, and a reload returns that error.
	Accept func(ctx context.Context, candidate push.Sender) error
}

// Sources are the credentials of the senders.
type Sources struct{ APNs, FCM, Gateway Credential }

// Options configure what the settings do not cover.
type Options struct {
	Now func() time.Time
	Log *slog.Logger
	// RootCAs lets tests replace the certificate authorities.
	RootCAs *x509.CertPool
	// Idle is how long an unused connection is kept. The default is an hour.
	Idle time.Duration
}

// Providers are the senders of a relay.
type Providers struct {
	push.ByPlatform
	all []*reloadingSender
}

// From builds the senders that v configures. It reads no credentials yet; see Read and Checks.
func From(v settings.Values, from Sources, o Options) Providers {
	p := Providers{ByPlatform: push.ByPlatform{}}
	add := func(name string, c Credential, make func(text string) (push.Sender, error), platforms ...push.Platform) {
		if c.Read == nil {
			return
		}
		s := &reloadingSender{name: name, credential: c, make: make, now: o.Now}
		used := false
		for _, platform := range platforms {
			if p.ByPlatform[platform] == nil {
				p.ByPlatform[platform] = s
				used = true
			}
		}
		if used {
			p.all = append(p.all, s)
		}
	}
	add("APNs", from.APNs, func(text string) (push.Sender, error) {
		key, err := apns.ReadKey(text)
		if err != nil {
			return nil, err
		}
		env := apns.Production
		if settings.PushAPNsEnvironment.Of(v) == apns.Sandbox.String() {
			env = apns.Sandbox
		}
		url := settings.PushAPNsURL.Of(v)
		return apns.New(apns.Options{
			Key: key, KeyID: settings.PushAPNsKeyID.Of(v), TeamID: settings.PushAPNsTeamID.Of(v), Topic: settings.PushAPNsTopic.Of(v),
			Environment: env, URLs: [2]string{url, url}, RootCAs: o.RootCAs, Idle: o.Idle, Now: o.Now, Log: o.Log,
		})
	}, push.IOS)
	add("FCM", from.FCM, func(text string) (push.Sender, error) {
		account, err := fcm.ReadAccount(text)
		if err != nil {
			return nil, err
		}
		return fcm.New(fcm.Options{Account: account, URL: settings.PushFCMURL.Of(v), RootCAs: o.RootCAs, Idle: o.Idle, Now: o.Now, Log: o.Log})
	}, push.Android)
	add(throughGateway, from.Gateway, func(text string) (push.Sender, error) {
		token := textfile.Unquote(text)
		if token == "" || strings.ContainsAny(token, " \t\r\n") {
			return nil, errors.New("the token for a push gateway must be one word")
		}
		return gateway.New(gateway.Options{URL: settings.PushGateway.Of(v), Token: token, RootCAs: o.RootCAs, Idle: o.Idle, Now: o.Now, Log: o.Log}), nil
	}, push.IOS, push.Android)
	return p
}

// Read reads the credentials, so that a mistake in them is found at the start.
func (p Providers) Read(ctx context.Context, v settings.Values) error {
	var errs []error
	for _, s := range p.all {
		if _, err := s.get(ctx); err != nil {
			errs = append(errs, v.Wrong(s.credential, "%w", err))
		}
	}
	return errors.Join(errs...)
}

// Reread makes the next push read the credentials again, because the operator has changed
// them.
func (p Providers) Reread() {
	for _, s := range p.all {
		s.drop()
	}
}

// Reloads returns, for the setting of each credential, a function that reads it now and reports
// whether it has changed. After an error the previous credential stays in use.
func (p Providers) Reloads() map[*settings.Setting]func(context.Context) (changed bool, _ error) {
	reloads := map[*settings.Setting]func(context.Context) (bool, error){}
	for _, s := range p.all {
		reloads[s.credential.It()] = s.reload
	}
	return reloads
}

// Describe returns a human-readable summary of which sender serves each platform.
func (p Providers) Describe() string {
	names := map[push.Platform]string{push.IOS: "iPhones", push.Android: "Android phones"}
	var parts []string
	for _, platform := range []push.Platform{push.IOS, push.Android} {
		how := "no push"
		if s, ok := p.ByPlatform[platform].(*reloadingSender); ok {
			how = s.name
		}
		parts = append(parts, names[platform]+": "+how)
	}
	return strings.Join(parts, ", ")
}

// Checks verifies the credentials with each provider, without delivering a push, and calls report
// with each result.
func (p Providers) Checks(ctx context.Context, report func(name string, err error)) {
	for _, s := range p.all {
		report(s.name, s.Check(ctx))
	}
}

// CheckSettings reports push settings that conflict, or that need another setting. The caller
// passes the settings in which it expects the three credentials.
func CheckSettings(v settings.Values, apnsKey, fcmAccount, token settings.Key[string]) error {
	f := &settings.Faults{Values: v}
	key := v.IsSet(apnsKey)
	for _, n := range []settings.Key[string]{settings.PushAPNsKeyID, settings.PushAPNsTeamID, settings.PushAPNsTopic} {
		f.When(key && !v.IsSet(n), n, "%s needs it", apnsKey)
		f.When(!key && v.IsSet(n), n, "it has no effect without %s", apnsKey)
	}
	f.When(!key && v.IsSet(settings.PushAPNsEnvironment), settings.PushAPNsEnvironment, "it has no effect without %s", apnsKey)
	f.When(!key && v.IsSet(settings.PushAPNsURL), settings.PushAPNsURL, "it has no effect without %s", apnsKey)
	f.When(!v.IsSet(fcmAccount) && v.IsSet(settings.PushFCMURL), settings.PushFCMURL, "it has no effect without %s", fcmAccount)
	gateway := settings.PushGateway.Of(v)
	f.When(gateway != "" && !strings.HasPrefix(gateway, "https://"), settings.PushGateway, "it must begin with https://: phones' push tokens are sent to it")
	f.When(gateway != "" && !v.IsSet(token), settings.PushGateway, "it needs %s", token)
	f.When(gateway == "" && v.IsSet(token), token, "it has no effect without %s", settings.PushGateway)
	f.When(gateway != "" && key && v.IsSet(fcmAccount), settings.PushGateway, "it has no effect with keys for both platforms (%s, %s)", apnsKey, fcmAccount)
	return f.Err()
}

// unreadable returns the Failure for a credential that could not be read.
func unreadable(name string, n settings.Named, err error) error {
	return &push.Failure{
		Cause: push.Refused, Provider: name, Reason: "its credentials cannot be read", After: time.Minute,
		Advice: fmt.Sprintf("check %s: %v", n.It().Name, err),
	}
}
