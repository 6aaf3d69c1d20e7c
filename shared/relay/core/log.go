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
	e.Log.InfoContext(ctx, "connected", "group", ShortGroup(group), "peer", Short(peer), "role", role, "replaces", replaces)
}

// LogDisconnected logs that a peer's connection has ended, and why. The line says "gone" for every end, and not only
// after gateway.ErrGone.
func (e *Env) LogDisconnected(ctx context.Context, c *Conn, group, peer, role string) {
	why, ok := closeReasons[c.EndCode]
	if !ok {
		why = "closed"
	}
	e.Log.InfoContext(ctx, "gone", "group", ShortGroup(group), "peer", Short(peer), "role", role,
		"why", why, "code", int(c.EndCode), "after", e.Now().Sub(c.At).Round(time.Second).String())
}

// LogState logs a peer's new state, such as paired, authorised or revoked.
func (e *Env) LogState(ctx context.Context, group, peer, state string) {
	e.Log.InfoContext(ctx, "peer is "+state, "group", ShortGroup(group), "peer", Short(peer))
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
