package aelos

import (
	"context"
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
)

// This file has the lease, which gives the posts to a boat and its viewers one order. Without it, one handler could
// post "the boat is online" while another posts the newer "offline", and the older frame could arrive last. The lease
// is stored in the roster, and so is what its holder has posted.
//
// If the holder dies, nobody knows what it has posted. So the lease lists what it may post, and the next handler posts
// all of that again once the lease has expired.
//
// If the holder is so slow that its lease expires, its posts may arrive after those of the next holder. It notices
// this when it returns the lease, and records that those peers must be told again.

// lease is one handler's exclusive, time-limited right to post updates to the peers.
type lease struct {
	ID    string `json:"i"`
	Until int64  `json:"u"` // when it expires, in Unix milliseconds
	// Tags are the viewers that the holder may announce to the boat.
	Tags []tag `json:"t,omitempty"`
	// Viewers are those to which the holder may post the boat's status.
	Viewers []tag `json:"v,omitempty"`
	// Mixed says that posts under an earlier lease may have arrived between those under
	// this one: what a peer was told last is not known.
	Mixed bool `json:"m,omitempty"`
}

const (
	leaseTime = 15 * time.Second
	// leaseMargin is how long before the end of the lease nothing more is posted: longer
	// than two posts, because a peer gets at most two.
	leaseMargin = 2*postTime + time.Second
)

// leaseResult is the result of an attempt to take the lease.
type leaseResult int

const (
	leaseNeedless leaseResult = iota // there is nothing to post
	leaseBusy                        // another handler holds it
	leaseTaken
)

// isLeased reports whether a handler holds a lease that has not expired. A lease that ends implausibly
// far ahead dates from before the clock was set back, and does not count.
func (r *roster) isLeased(now time.Time) bool {
	return r.Lease != nil && now.UnixMilli() < r.Lease.Until && r.Lease.Until <= now.Add(2*leaseTime).UnixMilli()
}

// takeLease takes the lease if there is something to post and nobody holds it. After leaseTaken, the
// returned roster has the new lease.
func (st *settler) takeLease(ctx context.Context, group string) (*roster, leaseResult, error) {
	var result leaseResult
	r, _, err := st.rosters.change(ctx, group, func(r *roster) bool {
		now := st.deps.Now()
		switch {
		case r.settled(now) || r.empty():
			result = leaseNeedless
		case r.isLeased(now):
			result = leaseBusy
		default:
			r.abandonLease() // an expired one, whose holder has died or stalled
			r.Lease = r.newLease(st.deps.NewID(), now)
			result = leaseTaken
		}
		return result == leaseTaken
	})
	return r, result, err
}

// newLease returns a lease for the posts that r calls for.
func (r *roster) newLease(id string, now time.Time) *lease {
	l := &lease{ID: id, Until: now.Add(leaseTime).UnixMilli()}
	for i := range r.Viewers {
		v := &r.Viewers[i]
		if r.Boat != nil && !slices.Contains(r.Told, v.Tag) {
			l.Tags = append(l.Tags, v.Tag)
		}
		if r.needsStatus(v, now) {
			l.Viewers = append(l.Viewers, v.Tag)
		}
	}
	return l
}

// abandonLease removes a lease whose posts are unknown, if r has one. All that may have been posted under it will be
// posted again.
func (r *roster) abandonLease() {
	if r.Lease == nil {
		return
	}
	r.addTold(r.Lease.Tags)
	for i := range r.Viewers {
		if v := &r.Viewers[i]; slices.Contains(r.Lease.Viewers, v.Tag) {
			v.setUncertain()
		}
	}
	r.Lease = nil
	if r.Boat != nil {
		r.Boat.Listed = false
	}
}

// addTold adds tags that the boat may have been told of.
func (r *roster) addTold(tags []tag) {
	for _, t := range tags {
		if !slices.Contains(r.Told, t) {
			r.Told = append(r.Told, t)
		}
	}
}

// returnLease writes what was posted into the roster, and ends the lease. leased is the roster as it
// was when the lease was taken.
func (st *settler) returnLease(ctx context.Context, leased *roster, sent *announcements) error {
	// The front may be wrong when it calls a connection gone. The peer would then stay connected outside the
	// roster and get nothing, so the connection is ended.
	for _, c := range leased.conns() {
		if slices.Contains(sent.gone, c) && !slices.Contains(leased.Replaced, c) {
			st.deps.Runtime.EndLost(ctx, name, c)
		}
	}
	_, _, err := st.rosters.change(ctx, leased.group, func(r *roster) bool {
		for _, c := range sent.gone {
			r.remove(c)
		}
		if sometimes.True(r.Lease == nil || r.Lease.ID != leased.Lease.ID, "aelos: a lease ran out under its handler") {
			// This handler has stalled, and another has taken over. Our "online" may have reached a viewer after
			// the other's "offline", so what we have posted is uncertain. If the other is still at work, it would
			// record its own posts as the last ones; Mixed keeps it from that.
			changed := sent.setAllUncertain(r)
			if changed && r.Lease != nil {
				r.Lease.Mixed = true
			}
			return changed || len(sent.gone) > 0
		}
		sent.noteWelcomes(r)
		if sometimes.True(r.Lease.Mixed, "aelos: the posts of two leases may be mixed") {
			// We are the other handler of the case above. A post of the stalled one may have arrived after ours.
			r.addTold(sent.tried)
			r.abandonLease()
			return true
		}
		r.Lease = nil
		sent.noteViewerPosts(r, leased, st.deps.Now())
		sent.noteBoatPosts(r, st.deps.Now())
		return true
	})
	return err
}

// noteViewerPosts writes into r what each viewer was told under the lease of leased.
func (sent *announcements) noteViewerPosts(r, leased *roster, now time.Time) {
	for i := range r.Viewers {
		v := &r.Viewers[i]
		status, told := sent.viewers[v.Conn]
		switch {
		case told:
			v.Said = status
			v.NotBefore = 0
			// The boat has reconnected while we posted "online". The viewer's handshake may have gone to the old
			// connection, so the viewer must see the boat go and come back.
			if status == saidOnline && r.Boat != nil && r.Boat.Conn != leased.Boat.Conn {
				v.setUncertain()
			}
		case sometimes.True(sent.failedTo(v.Conn), "aelos: a post to a viewer may have arrived"):
			// The post of "online" has timed out, but was delivered. If the boat then leaves while the roster still
			// says that the viewer knows "offline", nobody would correct the viewer.
			v.NotBefore = now.Add(retryAfter).UnixMilli()
			v.setUncertain()
		}
	}
}

// noteBoatPosts writes into r which tags the boat knows now.
func (sent *announcements) noteBoatPosts(r *roster, now time.Time) {
	r.addTold(sent.tried)
	if r.Boat != nil && sometimes.True(sent.failedTo(r.Boat.Conn), "aelos: a post to a boat may have arrived") {
		r.Boat.Listed = false // it is unknown which tags it got, so send the whole list again
	}
	if !sent.updatedBoat() {
		return
	}
	if r.Boat == nil || r.Boat.Conn != sent.boat {
		// The boat has left or reconnected while we posted. It may remember these tags, so its next list must
		// detach those whose viewers have left by then.
		r.addTold(sent.tags)
		return
	}
	detached := slices.DeleteFunc(r.Told, func(t tag) bool { return slices.Contains(sent.tags, t) })
	r.addForgotten(detached, now)
	r.Boat.Welcome = true
	r.Boat.Listed = true
	r.Told = sent.tags
}

// setAllUncertain records that every peer that was posted to under an expired lease needs another update,
// because those posts may have arrived after the next holder's. It reports whether it has changed r.
func (sent *announcements) setAllUncertain(r *roster) bool {
	changed := sent.noteWelcomes(r)
	for i := range r.Viewers {
		v := &r.Viewers[i]
		_, told := sent.viewers[v.Conn]
		if v.isWelcomed() && (told || sent.failedTo(v.Conn)) {
			v.setUncertain()
			changed = true
		}
	}
	// Tried tags count even if the boat has reconnected since. They go into r.Told below, which would otherwise
	// say that the new connection knows them.
	if r.Boat != nil && (r.Boat.Conn == sent.boat || sent.failedTo(r.Boat.Conn) || len(sent.tried) > 0) {
		r.Boat.Listed = false
		changed = true
	}
	if len(sent.tried) > 0 {
		r.addTold(sent.tried)
		changed = true
	}
	return changed
}
