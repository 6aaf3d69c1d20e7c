// Package aelos speaks the Aelos relay protocol, versions 1 and 2, on top of the
// core: admission tokens, the control frames, and payload frames that it forwards
// by a tag of four bytes. What the comments call "section" is a section of the
// protocol's specification.
//
// # One item decides
//
// A boat and its viewers are a group of the core without members. Frames are never
// stored, so there is no mailbox, and all state fits into one item, the roster: the
// boat's connection, each viewer's tag and connection, and what each of them was told
// last. A handler changes the roster with a conditional write, and then brings all
// peers up to date (see settle.go). The roster alone says what to tell them, whatever
// crashed or came twice before.
//
// # What holds
//
//   - A tag belongs to one connection. No other connection gets it as long as a boat
//     may remember it. So a frame may be late, but it cannot reach the wrong viewer.
//   - The boat is told of viewers in the order in which they attach and detach, of each
//     at least once, and always with the right count. It gets no frame of a viewer before
//     it was told of the viewer; frames under way may still come after it was told to
//     forget the viewer.
//   - A viewer gets welcome first, then boat-status, then boat-status at every change. That
//     another connection of the boat is there now is a change: away, and back.
//   - The relay reads the type and the tag of a payload frame and nothing else.
//   - The roster is deleted with the last connection, except for tags that a boat has to
//     forget when it connects again; see forgotten.go.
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

// Limits are those of section 2, and rates of our own. See DefaultLimits.
type Limits struct {
	// MaxFrame is the largest frame in bytes, as it comes in.
	MaxFrame int64
	// MaxViewers is the number of viewers of one boat.
	MaxViewers int64
	// HelloTimeout is how long a connection may take to say hello.
	HelloTimeout time.Duration
	// PingEvery is the time between two pings on a new connection, and IdleAfter is how long
	// its peer may be silent, where the front pings; 0: as the front does it. A peer whose
	// network has vanished holds a picture, or a place among the viewers, for as long.
	PingEvery, IdleAfter time.Duration
	// Leeway is how long a token is accepted after it has expired, and before it is
	// valid, for minters whose clock is off.
	Leeway time.Duration
	// BoatFrames is the number of snapshots of one boat per minute, and that of its other
	// frames but for hs2; ViewerFrames is that of one viewer without its commands, Commands
	// that of its commands; 0: no limit.
	BoatFrames   int64
	ViewerFrames int64
	Commands     int64
	// CommandBytes is how many bytes of commands and identifies one user may send to a
	// boat in a minute; 0: no limit.
	CommandBytes int64
	// MaxHandshake is the largest hs1 or hs2 in bytes; 0: MaxFrame.
	MaxHandshake int64
	// Handshakes is the number of hs1 that reach a boat per minute, from all viewers
	// together; one user may send a quarter of them. The hs2 of the boat do not count as
	// its frames. 0: no limit.
	Handshakes int64
	// MaxViewersPerSub is how many viewers of a boat may have the same claim sub, and
	// so be one user; 0: no limit.
	MaxViewersPerSub int64
	// MaxTokenLife is how far ahead a token may expire; 0: no limit.
	MaxTokenLife time.Duration
}

// Options are what the dialect is made of. Secrets is required.
type Options struct {
	Limits Limits
	// Secrets returns the secrets that tokens may be signed with: that of the minter,
	// and during a rotation one more; see CheckSecrets.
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
	b := &base{core: depsOf(r)}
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
		return fmt.Errorf("%q is no path such as /relay", path)
	case strings.ContainsAny(path, "?#% "):
		return fmt.Errorf("%q is more than a path: leave out query, fragment and escapes", path)
	case strings.HasPrefix(path, "/v1/") || path == "/healthz" || path == "/readyz":
		return fmt.Errorf("%q belongs to the relay or is reserved for it: choose another path", path)
	}
	return nil
}

// Jobs of this dialect. The body is a connection, that of jobSettle a group.
const (
	jobHello  = "hello"  // closes a connection that has not sent hello in time
	jobExpiry = "expiry" // closes a connection whose token has expired
	jobSeat   = "seat"   // looks for a seat for a newcomer
	jobSettle = "settle" // brings all peers up to date, in case a handler has died
)

// Connect accepts every connection: the token comes with hello.
func (d *Dialect) Connect(ctx context.Context, c *core.Conn, _ gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if _, admitted := privateOf(c); !admitted {
		at := c.At.Add(d.lim().HelloTimeout)
		if err := d.core.Jobs.Schedule(ctx, d, jobHello, []byte(c.ID), at); err != nil {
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
		var n newcomer
		if err := json.Unmarshal(j.Body, &n); err != nil {
			return fmt.Errorf("failed to decode a newcomer: %w", err)
		}
		return d.attacher.lookForSeat(ctx, n)
	}
	c, err := d.core.Conns.Load(ctx, gateway.Conn(j.Body))
	switch {
	case err != nil:
		return err
	case c == nil:
		return d.core.Conns.CloseUnknown(ctx, gateway.Conn(j.Body))
	}
	p, admitted := privateOf(c)
	switch {
	case ok && kind == jobHello:
		if admitted {
			return nil
		}
		// The limit may have been raised since the job was sent.
		now, limit := d.core.Now(), d.lim().HelloTimeout
		if at := clock.Bounded(c.At.Add(limit), now, limit); now.Before(at) {
			return d.core.Jobs.Schedule(ctx, d, jobHello, j.Body, at)
		}
		return d.respond.refuse(ctx, c, "", codeProto, "no hello within the time allowed")
	case ok && kind == jobExpiry:
		if !admitted {
			return nil
		}
		if d.core.Now().Before(d.attacher.closeTime(p.expires)) {
			return d.attacher.closeAtExpiry(ctx, c.ID, p)
		}
		return d.respond.fail(ctx, c, codeAuth, refusedText)
	default:
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
}

// closeTime is when a connection is closed whose token expires at expires. The leeway
// counts as at admission (section 8).
func (ah *attacher) closeTime(expires time.Time) time.Time { return expires.Add(ah.lim().Leeway) }

// closeAtExpiry sends a job that closes a connection when its token has expired. The job
// looks at least once a day, however late the token expires.
func (ah *attacher) closeAtExpiry(ctx context.Context, c gateway.Conn, p private) error {
	at := ah.closeTime(p.expires)
	if tomorrow := ah.core.Now().Add(24 * time.Hour); tomorrow.Before(at) {
		at = tomorrow
	}
	return ah.core.Jobs.Schedule(ctx, ah, jobExpiry, []byte(c), at)
}

// Disconnected lets the peer leave.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	d.limiter.forgetRates(c.ID)
	p, admitted := privateOf(c)
	if !admitted {
		return nil
	}
	if p.counted {
		d.core.Observer.Left(name, p.role)
		d.core.LogDisconnected(ctx, c, p.group, p.sub, p.role)
	}
	return d.settler.leave(ctx, p.group, c.ID)
}

// ignoreGone drops the error of a connection that is gone: its Disconnect follows.
func ignoreGone(err error) error {
	if errors.Is(err, gateway.ErrGone) {
		return nil
	}
	return err
}
