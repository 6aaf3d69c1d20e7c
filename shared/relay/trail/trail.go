// Package trail is the delivery log: what has happened to stored messages. A single-process relay
// keeps it in a ring buffer, and Lambda writes it to its log. It never touches the table.
package trail

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// What can happen to a stored message.
const (
	Accepted  = "accepted"
	Refused   = "refused"
	Posted    = "posted"
	NotPosted = "not posted" // the post in the previous entry has failed
	Confirmed = "confirmed"
	Pushed    = "pushed"
	Expired   = "expired"
	Dropped   = "dropped"
)

// Entry is one event of the delivery log. What, Why and Kind come from fixed sets.
type Entry struct {
	At              time.Time
	Group, From, To string
	What            string
	// Why is the rule of a drop or a refusal, or the answer to a push or a post.
	Why string
	// A message is named by its number in the mailbox, or by its kind and a short id.
	Seq      int64
	Kind, ID string
	Bytes    int
	// Count is the number of messages, if the entry names none.
	Count int
}

// Message names the message; "" if the entry is about no single one.
func (e Entry) Message() string {
	if e.Seq != 0 {
		return strconv.FormatInt(e.Seq, 10)
	}
	return strings.TrimSpace(e.Kind + " " + e.ID)
}

// Log is the delivery log of a relay.
type Log struct {
	env    *core.Env
	ring   *ring // nil if the log is off, or if entries go to env.Log
	logged bool
}

// New returns a Log that keeps the given number of entries; 0 turns it off.
func New(env *core.Env, entries int64) *Log {
	switch {
	case entries == 0:
		return &Log{env: env}
	case env.Distributed:
		return &Log{env: env, logged: true}
	}
	return &Log{env: env, ring: newRing(int(entries), env.Now())}
}

// Add records an event.
func (l *Log) Add(ctx context.Context, e Entry) {
	switch {
	case l.ring != nil:
		l.ring.add(e, l.env.Now())
	case l.logged:
		l.write(ctx, e)
	}
}

func (l *Log) write(ctx context.Context, e Entry) {
	attrs := make([]slog.Attr, 0, 8)
	for _, a := range [][2]string{
		{"what", e.What}, {"group", core.ShortGroup(e.Group)}, {"from", core.Short(e.From)}, {"to", core.Short(e.To)},
		{"message", e.Message()}, {"why", e.Why},
	} {
		if a[1] != "" {
			attrs = append(attrs, slog.String(a[0], a[1]))
		}
	}
	if e.Bytes > 0 {
		attrs = append(attrs, slog.Int("bytes", e.Bytes))
	}
	if e.Count > 0 {
		attrs = append(attrs, slog.Int("count", e.Count))
	}
	l.env.Log.LogAttrs(ctx, slog.LevelInfo, "trail", attrs...)
}

// Post posts a stored message. It records the post first, so that no confirmation precedes it.
func (l *Log) Post(ctx context.Context, c gateway.Conn, m gateway.Message, e Entry) (gateway.Outcome, error) {
	e.What = Posted
	l.Add(ctx, e)
	outcome, err := l.env.Front.Post(ctx, c, m)
	switch {
	case err == nil:
		return outcome, nil
	case errors.Is(err, gateway.ErrGone):
		e.Why = "connection_lost"
	case errors.Is(err, gateway.ErrTooLarge):
		e.Why = "too_large_for_front"
	default:
		e.Why = "failed"
	}
	e.What = NotPosted
	l.Add(ctx, e)
	return outcome, err
}

// ErrNotKept says that this process has no entries to show.
var ErrNotKept = errors.New("no trail is kept here: the setting trail is 0, or the relay runs on AWS, where the trail is in the log")

// Entries returns a group's entries of the last day, the oldest first. The list is complete from
// since onwards.
func (l *Log) Entries(group string) (all []Entry, since time.Time, _ error) {
	if l.ring == nil {
		return nil, since, ErrNotKept
	}
	all, since = l.ring.entries(group, l.env.Now().Add(-24*time.Hour))
	return all, since, nil
}
