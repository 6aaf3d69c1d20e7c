package core

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
)

// This file writes most of the core's log lines of the info level. That level holds what an owner may want to know a
// year later: who connected and left and why, who was paired, authorised or revoked, and which limit refused something.
// It has no line per frame, and no address.

// The values of a line's field "event". Hosts filter their logs by it, so these values and the other fields that
// docs/relay/relay-reference.md lists for them are a stable interface. No other line may have that field.
const (
	eventConnected    = "connected"
	eventDisconnected = "disconnected"
	eventPaired       = "paired"
	eventRemoved      = "removed"
	eventShutOut      = "shut_out"
	eventDeleted      = "deleted"
)

// Deletion is why a group was deleted.
type Deletion string

// A group expires when it is unused, or is erased by the operator or its owner.
const (
	Expired Deletion = "expired"
	Erased  Deletion = "erased"
)

var closeReasons = map[gateway.CloseCode]string{
	0:                        "not reported",
	gateway.CloseNormal:      "closed",
	gateway.CloseGoingAway:   "went away, or was silent",
	gateway.CloseNoStatus:    "closed",
	gateway.CloseAbnormal:    "the network broke",
	gateway.ClosePolicy:      "not allowed",
	gateway.CloseTooLarge:    "sent too much at once",
	gateway.CloseInternal:    "a fault of the relay",
	gateway.CloseTryLater:    "over a limit",
	gateway.CloseReplaced:    "replaced",
	gateway.CloseSuspended:   "suspended by its device",
	gateway.CloseRevoked:     "revoked",
	gateway.CloseService:     "suspended by the operator",
	gateway.CloseSlowReader:  "read too slowly",
	gateway.CloseProtocol:    "broke the protocol",
	gateway.CloseUnsupported: "broke the protocol",
}

// LogConnected logs that a peer has connected, and whether that replaces another connection.
func (e *Env) LogConnected(ctx context.Context, group, peer, role string, replaces bool) {
	e.Log.InfoContext(ctx, "connected", "event", eventConnected, "group", ShortGroup(group), "peer", Short(peer), "role", role,
		"replaces", replaces)
}

// LogDisconnected logs that a peer's connection has ended, and why. The line says "gone" for every end, and not only
// after gateway.ErrGone.
//
// A replaced connection ends after its successor has joined. Its line is no event, because a host would take the peer
// for away while it is connected.
func (e *Env) LogDisconnected(ctx context.Context, c *Conn, group, peer, role string) {
	why, ok := closeReasons[c.EndCode]
	if !ok {
		why = "closed"
	}
	var event slog.Attr // handlers ignore an empty one
	if !c.hasSuccessor && c.EndCode != gateway.CloseReplaced {
		event = slog.String("event", eventDisconnected)
	}
	e.Log.InfoContext(ctx, "gone", event, "group", ShortGroup(group), "peer", Short(peer), "role", role,
		"why", why, "code", int(c.EndCode), "after", e.Now().Sub(c.At).Round(time.Second).String())
}

// LogState logs a peer's new state, if that is no event.
func (e *Env) LogState(ctx context.Context, group, peer, state string) {
	e.Log.InfoContext(ctx, "peer is "+state, "group", ShortGroup(group), "peer", Short(peer))
}

// LogPaired logs that the owner of a group has accepted a peer, which now has this state.
func (e *Env) LogPaired(ctx context.Context, group, peer, state string) {
	e.Log.InfoContext(ctx, "peer is "+state, "event", eventPaired, "group", ShortGroup(group), "peer", Short(peer))
}

// LogRevoked logs that a peer has lost its access.
func (e *Env) LogRevoked(ctx context.Context, group, peer string) {
	e.Log.InfoContext(ctx, "peer is revoked", "event", eventRemoved, "group", ShortGroup(group), "peer", Short(peer))
}

// LogShutOut logs that a member may not connect for a while.
func (e *Env) LogShutOut(ctx context.Context, m *Member, until time.Time) {
	e.Log.WarnContext(ctx, "a peer keeps sending what is refused, and is shut out", "event", eventShutOut,
		"group", ShortGroup(m.Group), "peer", Short(m.Key), "role", m.Role, "until", until.UTC())
}

// LogDeleted logs the end of a group.
func (e *Env) LogDeleted(ctx context.Context, group string, why Deletion) {
	e.Log.InfoContext(ctx, "group "+string(why), "event", eventDeleted, "group", ShortGroup(group), "why", string(why))
}

// LogRefusal logs that a limit has refused something, at most once a minute for each pair of what
// and limit. Both must come from fixed sets.
func (e *Env) LogRefusal(what, limit string, attrs ...any) { e.refusals.write(what, limit, attrs...) }

// refusalLog is an Observer that also logs refusals by limits.
type refusalLog struct {
	Observer
	log *slog.Logger
	now func() time.Time

	mu   sync.Mutex
	seen map[string]refusalCount
}

type refusalCount struct {
	logged time.Time
	since  int // refusals since then
}

func newRefusalLog(env *Env) *refusalLog {
	l := &refusalLog{Observer: env.Observer, log: env.Log, now: env.Now, seen: map[string]refusalCount{}}
	if l.Observer == nil {
		l.Observer = nopObserver{}
	}
	return l
}

// limitReasons are the reasons for a refusal that name a limit.
var limitReasons = map[string]bool{"rate_limited": true, "limit": true, "too_many_requests": true, string(QueueFull): true}

// write logs a refusal, or only counts it if the same one was logged within the last minute. A last time that lies
// in the future shows that the clock was set back, and does not hold back the line.
func (l *refusalLog) write(what, limit string, attrs ...any) {
	now := l.now()
	key := what + " " + limit
	l.mu.Lock()
	count := l.seen[key]
	count.since++
	if ago := now.Sub(count.logged); !count.logged.IsZero() && ago >= 0 && ago < rate.Length {
		l.seen[key] = count
		l.mu.Unlock()
		return
	}
	l.seen[key] = refusalCount{logged: now}
	l.mu.Unlock()
	l.log.Info("refused by a limit", append([]any{"what", what, "limit", limit, "times", count.since}, attrs...)...)
}

// Refused implements Observer.
func (l *refusalLog) Refused(dialect, reason string) {
	if limitReasons[reason] {
		l.write("connection to "+dialect, reason)
	}
	l.Observer.Refused(dialect, reason)
}

// Authenticated implements Observer.
func (l *refusalLog) Authenticated(dialect, role, result string) {
	if limitReasons[result] {
		l.write("authentication as "+role, result)
	}
	l.Observer.Authenticated(dialect, role, result)
}

// Message implements Observer.
func (l *refusalLog) Message(class Class, result Result) {
	if result == QueueFull {
		l.write("message", string(result))
	}
	l.Observer.Message(class, result)
}
