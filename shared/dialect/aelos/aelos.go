package aelos

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"blindpost/internal/util/memo"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
)

// Path is the endpoint, for both roles. The operator may set one more.
const Path = "/v1/aelos"

// Partition is the prefix of the partitions of this dialect. They may live in a
// table that forgets them on restart, when the connections are gone too.
const Partition = name + "/"

const name = "aelos"

// Roles.
const (
	roleBoat    = "boat"
	roleViewer  = "viewer"
	roleUnknown = "" // of a connection that is refused before it has named one
)

// Limits are the limits of section 2, plus rate limits that this relay adds. See DefaultLimits.
type Limits struct {
	// MaxFrame is the largest frame in bytes, as it comes in.
	MaxFrame int64
	// MaxViewers is the number of viewers of one boat.
	MaxViewers int64
	// HelloTimeout is how long a connection may take to say hello.
	HelloTimeout time.Duration
	// PingEvery is the ping interval of a new connection, and IdleAfter is how long its peer may be
	// silent. They apply only if the front sends pings; 0 means the front's default. Until IdleAfter
	// has passed, a boat that has lost its network still seems online, and such a viewer still counts
	// against MaxViewers.
	PingEvery, IdleAfter time.Duration
	// Leeway is how long a token is accepted after it has expired, and before it is valid, for
	// token issuers whose clock is off.
	Leeway time.Duration
	// Rate limits per minute; 0 means no limit. BoatFrames applies to a boat's snapshots, and separately to its other
	// frames except hs2. Commands applies to a viewer's commands and identifies, and ViewerFrames to its other frames.
	BoatFrames   int64
	ViewerFrames int64
	Commands     int64
	// CommandBytes is how many bytes of commands and identifies one user may send to a
	// boat in a minute; 0: no limit.
	CommandBytes int64
	// MaxHandshake is the largest handshake frame in bytes, either a viewer's request (hs1) or the
	// boat's reply (hs2). 0 means MaxFrame.
	MaxHandshake int64
	// Handshakes is the number of hs1 that reach a boat per minute, from all viewers together; one
	// user may send a quarter of them. The boat's hs2 replies do not count against BoatFrames. 0:
	// no limit.
	Handshakes int64
	// MaxViewersPerSub is how many viewers of a boat may have the same "sub" claim, and so belong
	// to one user; 0: no limit.
	MaxViewersPerSub int64
	// MaxTokenLife is how far ahead a token may expire; 0: no limit.
	MaxTokenLife time.Duration
}

// Options configure a Dialect. Secrets is required.
type Options struct {
	Limits Limits
	// Secrets returns the secrets that tokens may be signed with: the issuer's, and during a
	// rotation one more; see CheckSecrets.
	Secrets func(ctx context.Context) ([]string, error)
	// Path is an endpoint besides the constant Path; "" for none.
	Path string
	// Controller is how a token says that a viewer may send commands; the zero value
	// is DefaultController.
	Controller Controller
}

// Dialect is the Aelos protocol. It routes frames and jobs to its parts.
type Dialect struct {
	*base
	path string

	rosters  *rosterStore // reads and writes rosters
	settler  *settler     // tells the peers what the roster says, and removes peers
	respond  *responder   // answers a frame
	limiter  *rateLimiter // counts frames
	attacher *attacher    // handles hello
	router   *router      // forwards all later frames
}

// New makes the dialect on a relay. The caller adds it with r.Use.
func New(r *relay.Relay, o Options) *Dialect {
	b := &base{deps: depsOf(r)}
	b.limits.Store(&o.Limits)
	d := &Dialect{base: b, path: o.Path, limiter: &rateLimiter{base: b}}
	d.rosters = &rosterStore{base: b, cache: memo.Map[*roster]{Max: maxCachedRosters}}
	d.settler = &settler{b, d.rosters}
	d.respond = &responder{b, d.settler}
	tokens := &tokenChecker{b, o.Secrets, cmp.Or(o.Controller, DefaultController)}
	d.attacher = &attacher{b, d.rosters, d.settler, d.respond, d.limiter, tokens}
	d.router = &router{b, d.rosters, d.settler, d.respond, d.limiter, d.attacher}
	return d
}

// Features implements core.Dialect.
func (d *Dialect) Features() core.Features {
	return core.Features{Operated: d, Namer: d, Disconnected: d.Disconnected, NewChecker: d.NewChecker}
}

// SetLimits puts new limits in force, at once.
func (d *Dialect) SetLimits(l Limits) { d.limits.Store(&l) }

func (d *base) lim() *Limits { return d.limits.Load() }

// Name is "aelos".
func (d *base) Name() string { return name }

// Serves reports whether path is an endpoint.
func (d *Dialect) Serves(path string) bool { return path == Path || (d.path != "" && path == d.path) }

// CheckPath checks a path for Options.Path.
func CheckPath(path string) error {
	switch {
	case !strings.HasPrefix(path, "/") || path == "/":
		return fmt.Errorf("%q must be a path such as /relay", path)
	case strings.ContainsAny(path, "?#% "):
		return fmt.Errorf("%q must be a plain path: leave out query, fragment and escapes", path)
	case strings.HasPrefix(path, "/v1/") || path == "/healthz" || path == "/readyz":
		return fmt.Errorf("%q belongs to the relay or is reserved for it: choose another path", path)
	}
	return nil
}

// Connect accepts every connection: the token comes with hello.
func (d *Dialect) Connect(_ context.Context, c *core.Conn, _ gateway.ConnectEvent) (gateway.ConnectResult, error) {
	// A Connect that is redelivered after the hello needs no deadline.
	if _, authenticated := sessionOf(c); !authenticated {
		c.OpenBy(c.At.Add(d.lim().HelloTimeout), jobHello)
	}
	l := d.lim()
	return gateway.ConnectResult{ReadLimit: l.MaxFrame, PingEvery: l.PingEvery, IdleAfter: l.IdleAfter}, nil
}
