package skald

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/push"
)

// What a browser needs for Web Push; docs/protocols.md specifies it.

const (
	codePushFailed = "push_failed"
	// testsPerMinute bounds the test pushes of a client over all its connections.
	testsPerMinute = 6
	// testTimeout ends before a client sends its command again.
	testTimeout = 4 * time.Second
)

var errWebPushOff = errors.New("this relay sends no Web Push")

// checkToken says why a device token is not stored; nil if it is.
func (d *base) checkToken(token string) error {
	switch web := d.core.Waker.WebPush(); {
	case !push.IsSubscription(token):
		return nil
	case web == nil:
		return errWebPushOff
	default:
		return web.CheckSubscription(token)
	}
}

// usableToken is a device token, or none if it is a subscription that would never get a push.
func (d *base) usableToken(token string) string {
	if d.checkToken(token) != nil {
		return ""
	}
	return token
}

// answerWebPush completes the AuthOk for a client that has asked about Web Push.
func (au *authenticator) answerWebPush(ctx context.Context, a *skaldpb.Auth, ok *skaldpb.AuthOk) (err error) {
	if !a.GetWebPush() || a.GetClient() == nil {
		return nil
	}
	if unusable := au.checkToken(a.GetClient().GetDeviceToken()); unusable != nil {
		ok.WebPushError = unusable.Error()
	}
	if web := au.core.Waker.WebPush(); web != nil {
		ok.WebPushKey, err = web.PublicKey(ctx)
	}
	return err
}

// pushTest pushes to the caller's own subscription, and answers what the push service has said.
func (d *Dialect) pushTest(ctx context.Context, c *core.Conn) error {
	self, err := d.core.Members.Self(ctx, c)
	switch {
	case err != nil:
		return err
	case self == nil:
		return d.cutOff(ctx, c)
	case !push.IsSubscription(self.Token):
		return d.fail(ctx, c, codePushFailed, "the relay has no subscription of this client")
	}
	within, err := d.core.Counters.Take(ctx, limit.KnownCounter(d.Name(), "test/"+c.Lane()), testsPerMinute)
	if err != nil {
		return err
	}
	if !within {
		return d.fail(ctx, c, codeRateLimited, "too many test pushes")
	}
	namespace, err := namespaceOf(c.Group)
	if err != nil {
		return err
	}
	n := push.Notification{Token: self.Token, Platform: push.Web, Kind: push.Wake, TTL: time.Minute}
	if n.Payload, err = push.WebTest([keySize]byte(namespace), d.text); err != nil {
		return err
	}
	if err := d.core.Waker.PushNow(ctx, self, n, testTimeout); err != nil {
		return d.fail(ctx, c, codePushFailed, err.Error())
	}
	return d.reply(ctx, c, &skaldpb.RelayFrame{PushTest: &skaldpb.PushTest{}})
}
