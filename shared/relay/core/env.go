package core

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"blindpost/internal/util/keylock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/retry"
	"blindpost/shared/table"
)

// Env is what all parts of a relay share. relay.Options documents the fields.
type Env struct {
	// Set once, before New, which wraps Observer to log refusals.
	Table         table.Table
	Front         gateway.Front
	Log           *slog.Logger
	Now           func() time.Time
	NewID         func() string
	Entropy       io.Reader
	Observer      Observer
	ConnRecordTTL time.Duration
	Distributed   bool
	Locks         int
	DrainFrames   int

	// Set once, by New.
	Retry    retry.Policy // paces the attempts of a conditional write
	refusals *refusalLog

	limits atomic.Pointer[indexedLimits]
}

// NewLocks makes a set of locks of the configured size.
func (e *Env) NewLocks() *keylock.Set { return keylock.New(e.Locks, e.Entropy) }

// Random fills b with secret random bytes.
func (e *Env) Random(b []byte) error {
	if _, err := io.ReadFull(e.Entropy, b); err != nil {
		return fmt.Errorf("read random bytes: %w", err)
	}
	return nil
}

// Jitter returns a random duration below limit. It returns 0 if the random source fails, since a pause can do
// without jitter.
func (e *Env) Jitter(limit time.Duration) time.Duration {
	if limit <= 0 {
		return 0
	}
	var b [8]byte
	if err := e.Random(b[:]); err != nil {
		return 0
	}
	return time.Duration(binary.BigEndian.Uint64(b[:]) % uint64(limit))
}

// Find reads an item and reports whether it exists. what names it in an error.
func (e *Env) Find(ctx context.Context, k table.Key, what string) (table.Item, bool, error) {
	it, err := e.Table.Get(ctx, k)
	if err != nil && !errors.Is(err, table.ErrNotFound) {
		return table.Item{}, false, fmt.Errorf("read %s: %w", what, err)
	}
	return it, err == nil, nil
}

// Rewrite is a read-modify-write of an item that holds one string, in attr. If another handler writes the item in
// between, it starts over, so change may be called several times. It writes nothing if the string stays the same.
func (e *Env) Rewrite(ctx context.Context, k table.Key, attr string, expires time.Time, change func(string) (string, error)) error {
	for range e.Retry.Attempts(ctx) {
		it, found, err := e.Find(ctx, k, "item "+k.Sort)
		if err != nil {
			return err
		}
		text, err := change(it.Attrs[attr].Str())
		if err != nil || text == it.Attrs[attr].Str() {
			return err
		}
		unchanged := table.IfAbsent()
		if found {
			unchanged = table.IfEqual(attr, it.Attrs[attr])
		}
		_, err = e.Table.Write(ctx, table.Op{
			Action: table.Put, Key: k, Conds: []table.Cond{unchanged}, Set: table.Attrs{attr: table.String(text)}, Expires: expires,
		})
		if err == nil {
			return nil
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler rewrote the item") {
			return fmt.Errorf("write item %s: %w", k.Sort, err)
		}
	}
	return fmt.Errorf("write item %s: %w", k.Sort, table.ErrBusy)
}

// ShortGroup abbreviates a group for logs, to its protocol and eight characters of its id.
func ShortGroup(group string) string {
	name, id, ok := strings.Cut(group, "/")
	if !ok {
		return Short(group)
	}
	return name + "/" + Short(id)
}

// Short abbreviates a key for logs, to its first eight characters.
func Short(key string) string { return key[:min(len(key), 8)] }
