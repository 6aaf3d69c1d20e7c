package core

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/relay/retry"
)

// presence tells the members of a group who is online. No lock orders the announcements of different processes: one
// may announce "offline" for an old connection just after another has announced "online" for a new one. So each
// handler reads the member again after its broadcast, and corrects what has become false. presence_repair.go covers a
// handler that fails or dies before that.
type presence struct {
	env       *Env
	protocols *Protocols
	jobs      *Jobs
	members   *Members
}

// announce broadcasts whether a member is online, unless the group believes that already. lastAnnounced is the
// member as the group last saw it, or nil if that is unknown. announce repeats until its last broadcast agrees with the
// member item, for retry.MaxAttempts rounds at most.
func (p *presence) announce(ctx context.Context, group, key string, lastAnnounced *Member) error {
	_, err := p.announceAndRead(ctx, group, key, lastAnnounced, nil)
	return err
}

// announceAndRead is announce, and returns the member as it was read last; nil if there is none, or
// it was not read. all are the members of the group, which it reads itself if that is nil.
func (p *presence) announceAndRead(ctx context.Context, group, key string, lastAnnounced *Member, all []*Member) (_ *Member, err error) {
	d := p.protocols.Of(group).Announcer
	if d == nil {
		return nil, nil
	}
	// The first round almost always broadcasts, so it takes the member from the list of recipients.
	if all == nil {
		if all, err = p.members.ListAll(ctx, group); err != nil {
			return nil, err
		}
	}
	m := memberWithKey(all, key)
	// A broadcast that fails for one member has reached the others, and may be out of date. So it is checked like any
	// other, and its error is returned afterwards.
	var failed error
	for range retry.MaxAttempts { // no pause: the group has wrong information meanwhile
		switch {
		case m == nil && (lastAnnounced == nil || !lastAnnounced.hasConn()): // removed, and not believed to be online
			return nil, failed
		case m == nil: // removed since it was announced as online
			m = lastAnnounced
			m.Conn = ""
		case lastAnnounced != nil && m.hasConn() == lastAnnounced.hasConn(): // the group is up to date
			return m, failed
		}
		failed = errors.Join(failed, p.broadcast(ctx, d, m, all))
		lastAnnounced = m
		all = nil // a correction reads the recipients again
		if m, err = p.members.Get(ctx, group, key); err != nil {
			return nil, errors.Join(failed, err)
		}
	}
	return m, failed
}

// announceRemoved is announce for the removed member of c, which the group may believe to be online.
func (p *presence) announceRemoved(ctx context.Context, c *Conn) error {
	root, err := p.members.Root(ctx, c.Group)
	if err != nil || root == nil {
		return err
	}
	return p.announce(ctx, c.Group, c.Member, &Member{Group: c.Group, Key: c.Member, Generation: root.Generation, Conn: c.ID})
}

// broadcast tells the other members about m. It reads them if members is nil.
func (p *presence) broadcast(ctx context.Context, d Announcer, m *Member, members []*Member) (err error) {
	f, ok := d.Presence(m.Key, m.hasConn())
	if !ok {
		return nil
	}
	if members == nil {
		if members, err = p.members.ListAll(ctx, m.Group); err != nil {
			return err
		}
	}
	var errs []error // one failure must not keep the rest from being told
	for _, other := range members {
		if other.Key == m.Key || !other.hasConn() || other.Generation != m.Generation {
			continue
		}
		if err := d.Notify(ctx, other, f); err != nil {
			errs = append(errs, fmt.Errorf("announce presence to %s: %w", other.Name(), err))
		}
	}
	return errors.Join(errs...)
}
