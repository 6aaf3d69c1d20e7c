// Package push wakes sleeping phones. It builds the payloads that the phone apps parse,
// one file per dialect, and declares the Sender that sends them to Apple and Google.
//
// A push is a hint and never the delivery itself: a message that the phone must not miss
// is in its mailbox, so a lost push only costs time. The content of a push is the
// ciphertext that the phone would get from its mailbox. The exception is the operator's
// [Notice], which is readable, and is only pushed.
//
// Tokens and payloads never appear in a log or an error. A Notification prints
// and logs itself without them.
//
// The senders for APNs, FCM and Web Push use no client library. Each push is one HTTP
// request, and the hard part is our policy for the answers.
package push

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// MaxPayload is the largest finished payload in bytes that both providers accept.
const MaxPayload = 4096

// ErrTokenGone says that the provider no longer knows the token: the app was removed from
// the phone or has a new token. It is permanent, and the relay deletes the token.
var ErrTokenGone = errors.New("push token is gone")

// ErrNotConfigured says that the relay has no provider for the platform. Retrying does not help.
var ErrNotConfigured = errors.New("no push provider is configured for this platform")

// Platform is the kind of phone, and with it the provider.
type Platform uint8

// The platforms.
const (
	IOS     Platform = iota + 1 // APNs
	Android                     // FCM
	Web                         // a browser's push service; see PlatformOf
)

// String returns the name for logs and metrics.
func (p Platform) String() string {
	switch p {
	case IOS:
		return "ios"
	case Android:
		return "android"
	case Web:
		return "web"
	}
	return "unknown"
}

// Kind is the purpose of a push.
type Kind uint8

// The kinds.
const (
	// Content carries the message itself, encrypted end to end.
	Content Kind = iota + 1
	// Wake only tells the app to connect.
	Wake
	// OperatorNotice carries a [Notice].
	OperatorNotice
)

// String returns the name for logs and metrics.
func (k Kind) String() string {
	switch k {
	case Content:
		return "content"
	case Wake:
		return "wake"
	case OperatorNotice:
		return "notice"
	}
	return "unknown"
}

// Address is the kind of identifier that a token is.
type Address uint8

// The kinds of identifier.
const (
	// DeviceToken is a device token of APNs or a registration token of FCM.
	DeviceToken Address = iota
	// InstallationID is a Firebase installation id. FCM has a field of its own for it.
	InstallationID
)

// Notification is one push.
type Notification struct {
	// Token is the phone's address at its provider. It is never empty: a phone
	// without a token gets no push.
	Token    string
	Platform Platform
	Address  Address
	// TokenAt is when the phone last registered its token, or the zero time if that is unknown.
	TokenAt time.Time
	// Payload is the finished payload, at most MaxPayload bytes: for IOS the JSON body for
	// APNs, for Android the JSON object for the key GCM of SNS.
	Payload []byte
	Kind    Kind
	// Hint is the content of the wake that may be sent instead of this push.
	Hint Hint
	// TTL is how long the provider keeps the push for a phone that it cannot reach; 0
	// means the provider's default.
	TTL time.Duration
	// NowOrNever takes the place of the TTL of a push for IOS. APNs then tries once and does not keep the push, so it
	// displaces none that waits there.
	NowOrNever bool
	// Collapse, if set, makes a provider that holds several pushes with this value for a
	// phone keep only the newest. It has at most 64 bytes.
	Collapse string
	// LowUrgency lets a Web Push service hold the push while the device saves power.
	LowUrgency bool
}

// Sender sends notifications to the providers. It is safe for concurrent use.
type Sender interface {
	// Send sends one notification. An error that matches ErrTokenGone is permanent for the
	// token, and ErrNotConfigured for the platform; after any other the push may be sent
	// again, not before Failure.After. No error contains the token or the payload.
	Send(ctx context.Context, n Notification) error
}

// Forgetter is a Sender that stores state for each token outside the relay.
type Forgetter interface {
	// Forget deletes the state of a token. The next push to that token recreates it.
	Forget(ctx context.Context, p Platform, token string) error
}

// Checker is a Sender that can verify its credentials with the provider without delivering a push.
type Checker interface {
	// Check returns nil if the provider accepts the credentials.
	Check(ctx context.Context) error
}

// PlatformSet is a Sender that may serve only some platforms.
type PlatformSet interface {
	Has(p Platform) bool
}

// WakeSender is a Sender that may send no content; see [WakesOnly].
type WakeSender interface {
	WakesOnly(p Platform) bool
}

// IdleCloser is a Sender that keeps connections to its provider open.
type IdleCloser interface {
	CloseIdle()
}

// ByPlatform sends through the sender of each platform. A platform without one is not
// configured.
type ByPlatform map[Platform]Sender

var (
	_ Sender      = ByPlatform(nil)
	_ PlatformSet = ByPlatform(nil)
	_ WakeSender  = ByPlatform(nil)
	_ Forgetter   = ByPlatform(nil)
)

// Send implements Sender.
func (b ByPlatform) Send(ctx context.Context, n Notification) error {
	if s := b[n.Platform]; s != nil {
		return s.Send(ctx, n)
	}
	return ErrNotConfigured
}

// Forget implements Forgetter. A sender that keeps nothing has nothing to forget.
func (b ByPlatform) Forget(ctx context.Context, p Platform, token string) error {
	if f, ok := b[p].(Forgetter); ok {
		return f.Forget(ctx, p, token)
	}
	return nil
}

// Has reports whether a platform has a sender.
func (b ByPlatform) Has(p Platform) bool { return b[p] != nil }

// WakesOnly reports whether the sender of a platform sends no content.
func (b ByPlatform) WakesOnly(p Platform) bool { return WakesOnly(b[p], p) }

// WakesOnly reports whether s sends only wakes to phones of a platform, as a push gateway does.
// Such a sender converts every push into a wake.
func WakesOnly(s Sender, p Platform) bool {
	w, ok := s.(WakeSender)
	return ok && w.WakesOnly(p)
}

// String describes n without its token and payload.
func (n Notification) String() string {
	return fmt.Sprintf("%s push for %s", n.Kind, n.Platform)
}

// GoString is String, so that %#v does not print the token and payload either.
func (n Notification) GoString() string { return n.String() }

// LogValue describes n without its token and payload.
func (n Notification) LogValue() slog.Value {
	return slog.GroupValue(slog.String("platform", n.Platform.String()), slog.String("kind", n.Kind.String()))
}
