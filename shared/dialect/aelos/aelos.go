// Package aelos implements the Aelos relay protocol, versions 1 and 2, on top of the core. A boat
// streams encrypted snapshots of its state to viewers, and some viewers may send commands back. Both
// authenticate with a signed token. Each viewer's connection gets a tag, a random id of four bytes by
// which payload frames are routed. What the comments call "section" is a section of the protocol's
// specification.
//
// # The roster
//
// A boat and its viewers are a group of the core without members. Frames are never stored, so there
// is no mailbox, and all state fits into one item, the roster: the boat's connection, each viewer's
// tag and connection, and what each of them was told last. A handler changes the roster with a
// conditional write, and then brings all peers up to date (see settle.go). The roster alone says
// what to tell them, regardless of earlier crashes or duplicate events.
//
// # What it promises
//
//   - A tag belongs to one connection. No other connection gets it as long as a boat may remember
//     it. So a frame may be late, but it cannot reach the wrong viewer.
//   - The boat is told of viewers in the order in which they attach and detach, of each at least
//     once, and always with the right count. It gets no frame from a viewer before it has been told
//     of that viewer, but frames in flight may still arrive after it was told to forget the viewer.
//   - A viewer gets welcome first, then boat-status, then boat-status at every change. If the
//     boat's connection is replaced, viewers see it go offline and come back.
//   - The relay reads the type and the tag of a payload frame and nothing else.
//   - The roster is deleted with the last connection, except for tags that a boat has to forget
//     when it connects again; see forgotten.go.
package aelos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/shared/base/clock"
	"blindpost/shared/base/memo"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
)

// Path is the endpoint, for both roles. The operator may set one more.
const Path = "/v1/aelos"

// Partition is the prefix of the partitions of this dialect. They may live in a
// table that forgets them on restart, when the connections are gone too.
const Partition = name + "/"

const name = "aelos"

// Roles.
const (
	roleBoat   = "boat"
	roleViewer = "viewer"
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
	// Rate limits per minute; 0 means no limit. BoatFrames applies to a boat's snapshots, and
	// separately to its other frames except hs2. Commands applies to a viewer's commands, and
	// ViewerFrames to its other frames.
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

	rosters  *rosterStore
	settler  *settler
	respond  *responder
	limiter  *rateLimiter
	attacher *attacher
	router   *router
}

var (
	_ core.Dialect      = (*Dialect)(nil)
	_ core.Disconnecter = (*Dialect)(nil)
)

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

// The job kinds of this dialect. The body is a connection id, except that it is a group for
// jobSettle and a waitingViewer for jobSeat.
const (
	jobHello  = "hello"  // closes a connection that has not sent hello in time
	jobExpiry = "expiry" // closes a connection whose token has expired
	jobSeat   = "seat"   // checks whether a full boat now has room for a waiting viewer
	jobSettle = "settle" // brings all peers up to date, in case a handler has died
)

// Connect accepts every connection: the token comes with hello.
func (d *Dialect) Connect(ctx context.Context, c *core.Conn, _ gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if _, admitted := sessionOf(c); !admitted {
		at := c.At.Add(d.lim().HelloTimeout)
		if err := d.deps.Jobs.Schedule(ctx, d, jobHello, []byte(c.ID), at); err != nil {
			return gateway.ConnectResult{}, err
		}
		c.OpenBy(at)
	}
	l := d.lim()
	return gateway.ConnectResult{ReadLimit: l.MaxFrame, PingEvery: l.PingEvery, IdleAfter: l.IdleAfter}, nil
}

// Job runs a job.
func (d *Dialect) Job(ctx context.Context, j queue.Job) error {
	kind, ok := strings.CutPrefix(j.Kind, name+".")
	if ok && kind == jobSettle {
		return d.settler.settleJob(ctx, string(j.Body))
	}
	if ok && kind == jobSeat {
		var waiter waitingViewer
		if err := json.Unmarshal(j.Body, &waiter); err != nil {
			return fmt.Errorf("failed to decode a waiting viewer: %w", err)
		}
		return d.attacher.pollForSeat(ctx, waiter)
	}
	c, err := d.deps.Conns.Load(ctx, gateway.Conn(j.Body))
	switch {
	case err != nil:
		return err
	case c == nil:
		return d.deps.Conns.CloseUnknown(ctx, gateway.Conn(j.Body))
	}
	sess, admitted := sessionOf(c)
	switch {
	case ok && kind == jobHello:
		if admitted {
			return nil
		}
		// The limit may have been raised since the job was sent.
		now := d.deps.Now()
		limit := d.lim().HelloTimeout
		if at := clock.Bounded(c.At.Add(limit), now, limit); now.Before(at) {
			return d.deps.Jobs.Schedule(ctx, d, jobHello, j.Body, at)
		}
		return d.respond.refuse(ctx, c, "", codeProto, "no hello within the time allowed")
	case ok && kind == jobExpiry:
		if !admitted {
			return nil
		}
		if d.deps.Now().Before(d.attacher.closeTime(sess.expires)) {
			return d.attacher.closeAtExpiry(ctx, c.ID, sess)
		}
		return d.respond.fail(ctx, c, codeAuth, refusedText)
	default:
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
}

// closeTime returns when to close a connection whose token expires at expires. The same leeway
// applies as at admission (section 8).
func (ah *attacher) closeTime(expires time.Time) time.Time { return expires.Add(ah.lim().Leeway) }

// closeAtExpiry sends a job that closes a connection when its token has expired. The job runs at
// least once a day, however late the token expires.
func (ah *attacher) closeAtExpiry(ctx context.Context, c gateway.Conn, sess session) error {
	at := ah.closeTime(sess.expires)
	if tomorrow := ah.deps.Now().Add(24 * time.Hour); tomorrow.Before(at) {
		at = tomorrow
	}
	return ah.deps.Jobs.Schedule(ctx, ah, jobExpiry, []byte(c), at)
}

// Disconnected removes the peer from its roster.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	d.limiter.forgetRates(c.ID)
	sess, admitted := sessionOf(c)
	if !admitted {
		return nil
	}
	if sess.counted {
		d.deps.Observer.Left(name, sess.role)
		d.deps.LogDisconnected(ctx, c, sess.group, sess.sub, sess.role)
	}
	return d.settler.leave(ctx, sess.group, c.ID)
}

// ignoreGone drops the error of a connection that is gone: its Disconnect follows.
func ignoreGone(err error) error {
	if errors.Is(err, gateway.ErrGone) {
		return nil
	}
	return err
}
