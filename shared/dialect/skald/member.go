package skald

import (
	"context"
	"errors"

	"blindpost/shared/relay/core"
)

// This file connects the dialect with package pipe, which has to know who is a member, and whose pipes must be closed
// when a member is removed.

// Group returns the core's group name for a namespace id.
func Group(namespace []byte) string { return groupOf(namespace) }

// IsMember reports whether a key, in hex, is the agent of a namespace or an authorised
// client of it.
func (d *Dialect) IsMember(ctx context.Context, group, key string) (bool, error) {
	return d.isMember(ctx, group, key)
}

func (d *base) isMember(ctx context.Context, group, key string) (bool, error) {
	root, err := d.namespace(ctx, group)
	if err != nil || root == nil {
		return false, err
	}
	if root.Key == key {
		return true, nil
	}
	m, err := d.deps.Members.Get(ctx, group, key)
	return isAuthorised(root, m), err
}

// Known returns a name by which limit.Throttle identifies a member, or "" if key is not a member of
// the namespace.
func (d *Dialect) Known(ctx context.Context, group, key string) (string, error) {
	return d.known(ctx, group, key)
}

func (d *base) known(ctx context.Context, group, key string) (string, error) {
	if ok, err := d.isMember(ctx, group, key); err != nil || !ok {
		return "", err
	}
	return group + "/" + key, nil
}

// Pipes manages the pipe connections that members have besides their main connection; see package pipe.
type Pipes interface {
	// Cut closes the pipes of a removed member, before AuthorizeOk is sent. It must be idempotent.
	Cut(ctx context.Context, group, key string) error
	// Open returns the number of a member's open pipes.
	Open(ctx context.Context, group, key string) (int64, error)
}

// UsePipes enables pipes. Call it before the first event.
func (d *Dialect) UsePipes(p Pipes) { d.quota.pipes = p }

// Purge implements core.MessageStore. It closes the pipes of a removed member, and deletes its copies of alarms and its
// mailbox.
func (d *Dialect) Purge(ctx context.Context, m *core.Member, why core.Purge) error {
	var err error
	if d.quota.pipes != nil {
		err = d.quota.pipes.Cut(ctx, m.Group, m.Key)
	}
	if why == core.PurgeGroup { // the alarms go with their namespace
		err = errors.Join(err, d.alarms.unscheduleDeleted(ctx, m))
	} else {
		err = errors.Join(err, d.alarms.dropCopies(ctx, m))
	}
	return errors.Join(err, d.PurgeMailbox(ctx, m, why))
}
