package skald

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/wake"
)

// This file has what a browser needs for Web Push, which docs/spec/skald-extension.md specifies. A browser's device token
// is its push subscription, in JSON. The relay checks it, tells the browser its own public key, and sends test pushes.

const (
	codePushFailed = "push_failed"
	// testsPerMinute bounds the test pushes of a client over all its connections.
	testsPerMinute = 6
	// testTimeout is shorter than the time after which a client resends its command.
	testTimeout = 4 * time.Second
)

var (
	errWebPushOff       = errors.New("this relay sends no Web Push")
	errSubscriptionGone = errors.New("the push service has ended this subscription")
)

// checkToken returns the reason why a device token cannot be stored for m, or nil if it can. m is
// nil for a new client.
func (d *base) checkToken(m *core.Member, token string) error {
	web := d.deps.Waker.WebPush()
	switch {
	case !push.IsSubscription(token):
		return nil
	case web == nil:
		return errWebPushOff
	case m != nil:
		if reason, dead := wake.DeadSubscription(m, token); dead {
			return fmt.Errorf("%w: %s", errSubscriptionGone, reason)
		}
	}
	return web.CheckSubscription(token)
}

// usableToken returns token, or "" if it is noPush or a subscription that would never get a push.
func (d *base) usableToken(m *core.Member, token string) string {
	if token == noPush || d.checkToken(m, token) != nil {
		return ""
	}
	return token
}

// answerWebPush completes the AuthOk for a client that has asked about Web Push.
func (au *authenticator) answerWebPush(ctx context.Context, a *skaldpb.Auth, self *core.Member, ok *skaldpb.AuthOk) (err error) {
	if !a.GetWebPush() || a.GetClient() == nil {
		return nil
	}
	if unusable := au.checkToken(self, a.GetClient().GetDeviceToken()); unusable != nil {
		ok.WebPushError = unusable.Error()
		ok.WebPushGone = errors.Is(unusable, errSubscriptionGone)
	}
	if web := au.deps.Waker.WebPush(); web != nil {
		ok.WebPushKey, err = web.PublicKey(ctx)
	}
	return err
}

// pushTest pushes to the caller's own subscription, and answers what the push service has said.
func (d *Dialect) pushTest(ctx context.Context, c *core.Conn) (outcome, error) {
	self, err := d.deps.Members.Self(ctx, c)
	switch {
	case err != nil:
		return outcome{}, err
	case self == nil:
		return outcome{senderRemoved: true}, nil
	case !push.IsSubscription(self.Token):
		return failure(codePushFailed, "the relay has no subscription for this client"), nil
	}
	within, err := d.deps.Counters.Take(ctx, limit.KnownCounter(d.Name(), "test/"+c.MailboxID()), testsPerMinute)
	if err != nil {
		return outcome{}, err
	}
	if !within {
		return failure(codeRateLimited, "too many test pushes"), nil
	}
	namespace, err := namespaceOf(c.Group)
	if err != nil {
		return outcome{}, err
	}
	n := push.Notification{Token: self.Token, Platform: push.Web, Kind: push.Wake, TTL: time.Minute}
	if n.Payload, err = push.WebTest([keySize]byte(namespace), d.text); err != nil {
		return outcome{}, err
	}
	if err := d.deps.Waker.PushNow(ctx, self, n, testTimeout); err != nil {
		return failure(codePushFailed, err.Error()), nil
	}
	return outcome{answer: &skaldpb.RelayFrame{PushTest: &skaldpb.PushTest{}}}, nil
}
