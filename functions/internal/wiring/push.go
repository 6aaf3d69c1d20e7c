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

// pusher makes the senders: through SNS where there is a platform application, directly
// where there are credentials, else through the push gateway.
func (a *App) pusher() (push.Sender, error) {
	v := a.values
	through := provider.From(v, provider.Sources{
		APNs: a.credential(settings.PushAPNsKeyARN), FCM: a.credential(settings.PushFCMAccountARN), Gateway: a.credential(settings.PushGatewayTokenARN),
	}, provider.Options{Now: a.backend.Now, Log: a.backend.Log, RootCAs: a.backend.RootCAs, Idle: pushIdleTimeout}).ByPlatform
	ios, android := settings.SNSIOS.Of(v), settings.SNSAndroid.Of(v)
	s, err := sns.New(a.backend.SNS, sns.Options{IOS: ios, Android: android, Log: a.backend.Log})
	if err != nil {
		return nil, err
	}
	if ios != "" {
		through[push.IOS] = s
	}
	if android != "" {
		through[push.Android] = s
	}
	return through, nil
}

// webPush makes the sender of Web Push, nil if that is off.
func (a *App) webPush(t table.Table) push.WebSender {
	o := webpush.OptionsFrom(a.values)
	if o == nil {
		return nil
	}
	if webpush.IsLocalSubject(o.Subject) {
		a.backend.Log.Warn("Apple refuses a contact under .local, so iPhones get no push; name a public address", "setting", settings.WebPushSubject.Name)
	}
	o.Now, o.RootCAs, o.Idle = a.backend.Now, a.backend.RootCAs, pushIdleTimeout
	sender := webpush.New(t, *o)
	if settings.JobsQueueURL.Of(a.values) == "" {
		return boundedWebPush{sender}
	}
	return sender
}

// sharedQueuePush bounds an attempt of Web Push when jobs share the queue of frames. The attempt occupies one of the few
// calls of functions/message, and the next frames of the connections in its batch wait for that call to end.
const sharedQueuePush = 3 * time.Second

// boundedWebPush gives up after sharedQueuePush, with a failure that the relay retries.
type boundedWebPush struct{ push.WebSender }

func (s boundedWebPush) Send(ctx context.Context, n push.Notification) error {
	short, cancel := context.WithTimeout(ctx, sharedQueuePush)
	defer cancel()
	err := s.WebSender.Send(short, n)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		cause, _ := errors.AsType[*push.Failure](err)
		return &push.Failure{
			Cause: push.Unavailable, Provider: "Web Push", Reason: "no answer within " + sharedQueuePush.String(),
			Advice: "if that goes on, set jobs-queue, with which a push may take longer", MaybeSent: cause != nil && cause.MaybeSent,
		}
	}
	return err
}

// credential is a credential in Secrets Manager.
func (a *App) credential(n settings.Key[string]) provider.Credential {
	c := provider.Credential{Key: n}
	if arn := n.Of(a.values); arn != "" {
		c.Read = func(ctx context.Context) (string, error) { return a.backend.Secret(ctx, arn) }
	}
	return c
}
