package wiring

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/push/provider"
	"blindpost/shared/push/sns"
	"blindpost/shared/push/webpush"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// This file chooses from the settings how pushes are sent to iOS, to Android and to browsers.

// pusher returns the push sender for each platform: SNS if a platform application is configured,
// otherwise the provider itself if there are credentials, otherwise the push gateway.
func (a *App) pusher() (push.Sender, error) {
	v := a.values
	senders := provider.From(v, provider.Sources{
		APNs: a.credential(settings.PushAPNsKeyARN), FCM: a.credential(settings.PushFCMAccountARN), Gateway: a.credential(settings.PushGatewayTokenARN),
	}, provider.Options{Now: a.backend.Now, Log: a.backend.Log, RootCAs: a.backend.RootCAs, Idle: pushIdleTimeout}).ByPlatform
	ios := settings.SNSIOS.Of(v)
	android := settings.SNSAndroid.Of(v)
	s, err := sns.New(a.backend.SNS, sns.Options{IOS: ios, Android: android, Log: a.backend.Log})
	if err != nil {
		return nil, err
	}
	if ios != "" {
		senders[push.IOS] = s
	}
	if android != "" {
		senders[push.Android] = s
	}
	return senders, nil
}

// webPush returns the Web Push sender, or nil if Web Push is off.
func (a *App) webPush(t table.Table) push.WebSender {
	o := webpush.OptionsFrom(a.values)
	if o == nil {
		return nil
	}
	if webpush.IsLocalSubject(o.Subject) {
		a.backend.Log.Warn("Apple refuses a contact under .local, so iPhones get no push; name a public address", "setting", settings.WebPushSubject.Name)
	}
	o.Now = a.backend.Now
	o.RootCAs = a.backend.RootCAs
	o.Dial = a.backend.WebPushDial
	o.Idle = pushIdleTimeout
	sender := webpush.New(t, *o)
	if jobsShareIngress := settings.JobsQueueURL.Of(a.values) == ""; jobsShareIngress {
		return boundedWebPush{sender}
	}
	return sender
}

// sharedQueuePushTimeout limits a Web Push attempt when jobs share the ingress queue. The attempt occupies
// one of the few concurrent invocations of functions/message, and the next frames of the
// connections in its batch wait for that invocation to end.
const sharedQueuePushTimeout = 3 * time.Second

// boundedWebPush gives up after sharedQueuePushTimeout, with a failure that the relay retries.
type boundedWebPush struct{ push.WebSender }

func (s boundedWebPush) Send(ctx context.Context, n push.Notification) error {
	short, cancel := context.WithTimeout(ctx, sharedQueuePushTimeout)
	defer cancel()
	err := s.WebSender.Send(short, n)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		// Only our own timeout has passed. If the request had left by then, the phone may have rung, and MaybeSent says so.
		cause, _ := errors.AsType[*push.Failure](err)
		return &push.Failure{
			Cause: push.Unavailable, Provider: "Web Push", Reason: "no answer within " + sharedQueuePushTimeout.String(),
			Advice: "if that continues, set jobs-queue, with which a push may take longer", MaybeSent: cause != nil && cause.MaybeSent,
		}
	}
	return err
}

// credential returns a push credential that is read from Secrets Manager, at the ARN in the setting n.
func (a *App) credential(n settings.Key[string]) provider.Credential {
	c := provider.Credential{Key: n}
	if arn := n.Of(a.values); arn != "" {
		c.Read = func(ctx context.Context) (string, error) { return a.backend.Secret(ctx, arn) }
	}
	return c
}
