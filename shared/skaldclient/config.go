package skaldclient

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"blindpost/shared/client/skald"
)

// DefaultBackoff is used where a [Config] has no Backoff.
var DefaultBackoff = skald.DefaultBackoff

// Config holds the settings of both [Agent] and [Client], see [skald.Config].
type Config struct {
	Store     Store
	OnEvent   func(ctx context.Context, e Event)
	QueueSize int

	Dial DialOptions
	Rand io.Reader

	Backoff     Backoff
	StableAfter time.Duration

	DialTimeout    time.Duration
	WriteTimeout   time.Duration
	RequestTimeout time.Duration
	KeepAlive      time.Duration
	PongTimeout    time.Duration
}

func (c Config) convert() skald.Config {
	return skald.Config{
		Store:          convertStore(c.Store),
		OnEvent:        knownEvents(c.OnEvent),
		QueueSize:      c.QueueSize,
		Freshness:      math.MaxInt64, // in this API the receiver checks the date
		DisableAcks:    true,          // and the sender handles refusals
		Dial:           c.Dial,
		Rand:           c.Rand,
		Backoff:        cmp.Or(c.Backoff, DefaultBackoff),
		StableAfter:    c.StableAfter,
		DialTimeout:    c.DialTimeout,
		WriteTimeout:   c.WriteTimeout,
		RequestTimeout: c.RequestTimeout,
		KeepAlive:      c.KeepAlive,
		PongTimeout:    c.PongTimeout,
	}
}

// knownEvents passes on only the events that this package names, because a caller's type switch
// may treat any other as a bug.
func knownEvents(onEvent func(context.Context, Event)) func(context.Context, Event) {
	if onEvent == nil {
		return nil
	}
	return func(ctx context.Context, e Event) {
		switch e := e.(type) {
		case Connected, Disconnected, Message, SealedMessage, Dropped, PeerOffline, PresenceChange,
			PairingRequested, Declared, Fault:
			onEvent(ctx, e)
		case skald.PipeInvited:
			onEvent(ctx, Dropped{From: e.From, Err: fmt.Errorf("%w: an invitation to a pipe", ErrFraming)})
		}
	}
}

// ClientConfig configures a [Client], see [skald.ClientConfig].
type ClientConfig struct {
	Config
	URL            string
	Platform       Platform
	DeviceToken    string
	PendingTimeout time.Duration
}

// NewClient loads the client from its store, or makes a new identity there. A new client must
// Pair before Run.
func NewClient(cfg ClientConfig) (*Client, error) {
	return skald.NewClient(skald.ClientConfig{
		Config: cfg.convert(), URL: cfg.URL, Platform: cfg.Platform, DeviceToken: cfg.DeviceToken,
		PendingTimeout: cfg.PendingTimeout,
	})
}
