package skald

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// A relay takes 60 messages a minute. Lists get 32 of them, which leaves room for the acks of twenty answers.
const (
	listBurst = 12
	listEvery = 3 * time.Second
)

const (
	// livePause is how long live messages rest after the relay has refused or lost one. The relay does not say
	// which, so the acks that are not older than that are sent again, at most ackTries times.
	livePause = 10 * time.Second
	ackTries  = 8
	// maxAcks bounds the acks that wait. A phone without its ack says "sent".
	maxAcks = 256
)

// pace is a token bucket for lists. Changes that come while it is empty go in one list.
type pace struct {
	full       time.Time // when the bucket is full again
	livePaused time.Time // no live message is sent before
}

// next is when a list may be sent that leaves so many tokens for others.
func (p *pace) next(reserve int) time.Time {
	return p.full.Add(-time.Duration(listBurst-1-reserve) * listEvery)
}

func (p *pace) take(now time.Time) {
	p.full = now.Add(min(max(p.full.Sub(now), 0)+listEvery, listBurst*listEvery))
}

// phoneView is what one phone was sent.
type phoneView struct {
	// shown is the version of the last list, stored that of the last stored one.
	shown, stored uint64
	asks          bool // it waits for the answer to an inbox_request
	answered      bool // its last list was such an answer
	storing       bool // a stored list has no result yet
	last          time.Time
}

type pendingAck struct {
	response
	accepted bool
	sent     time.Time // zero if it is due
	tries    int
}

func (in *Inbox) phoneLocked(key PublicKey) *phoneView {
	if in.phones[key] == nil {
		in.phones[key] = &phoneView{}
	}
	return in.phones[key]
}

func (in *Inbox) acknowledgeLocked(r response, accepted bool) {
	in.acks = append(in.acks[max(0, len(in.acks)-maxAcks+1):], &pendingAck{response: r, accepted: accepted})
}

// repeatLiveLocked has the live messages that may be lost sent again, after a pause.
func (in *Inbox) repeatLiveLocked(pause time.Duration) {
	now := time.Now()
	in.pace.livePaused = now.Add(pause)
	for _, p := range in.phones {
		p.shown, p.asks = min(p.shown, p.stored), p.asks || p.answered
	}
	for _, a := range in.acks {
		if a.tries < ackTries && now.Sub(a.sent) <= livePause {
			a.sent = time.Time{}
		}
	}
}

// update is one message that is due.
type update struct {
	to   PublicKey
	kind Kind
	body any
	// rings are the requests of a stored list; nil for a live message.
	rings []*openRequest
}

// publish sends acks and lists until the inbox stops. It alone does, so lists leave in the order of their versions.
func (in *Inbox) publish(tasks *sync.WaitGroup) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for in.stopped.Err() == nil {
		due := in.sendDue(in.stopped, tasks, false)
		if timer.Stop(); !due.IsZero() {
			timer.Reset(time.Until(due))
		}
		select {
		case <-in.wake:
		case <-timer.C:
		case <-in.stopped.Done():
		}
	}
	in.change(func() {
		for _, r := range slices.Concat(in.waiting, in.listed) {
			in.settleLocked(r, Answer{}, context.Cause(in.stopped))
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	in.sendDue(ctx, tasks, true)
}

// sendDue sends what is due, or with last all that is left. It returns when to look again; zero if only after a change.
func (in *Inbox) sendDue(ctx context.Context, tasks *sync.WaitGroup, last bool) (due time.Time) {
	if in.agent.current() == nil {
		return time.Time{}
	}
	phones := in.Phones()
	in.mu.Lock()
	updates, due := in.dueLocked(phones, time.Now(), last)
	in.mu.Unlock()
	for _, u := range updates {
		p, err := in.agent.NewPayload(u.kind, u.body)
		if u.rings == nil {
			if err == nil {
				_ = in.agent.Send(ctx, u.to, p, true) // repeated after a reconnect
			}
			continue
		}
		var r *Receipt
		if err == nil {
			r, err = in.agent.Submit(ctx, u.to, p, Expendable)
		}
		tasks.Go(func() {
			if err == nil {
				err = r.Wait(in.stopped)
			}
			in.storedResult(u, err)
		})
	}
	return due
}

func (in *Inbox) dueLocked(phones []Peer, now time.Time, last bool) (updates []update, due time.Time) {
	ready := func(times ...time.Time) bool {
		at := slices.MaxFunc(times, time.Time.Compare)
		if last || !at.After(now) {
			return true
		}
		if due.IsZero() || at.Before(due) {
			due = at
		}
		return false
	}
	in.acks = slices.DeleteFunc(in.acks, func(a *pendingAck) bool { return !a.sent.IsZero() && now.Sub(a.sent) > livePause })
	for _, a := range in.acks {
		if a.sent.IsZero() && ready(in.pace.livePaused) {
			a.sent, a.tries = now, a.tries+1
			updates = append(updates, update{to: a.from, kind: KindAck, body: ResponseAck{RefID: a.id, Accepted: a.accepted}})
		}
	}
	// The phone that has waited longest gets the next token.
	slices.SortStableFunc(phones, func(a, b Peer) int { return in.phoneLocked(a.Key).last.Compare(in.phoneLocked(b.Key).last) })
	for _, phone := range phones {
		p, u := in.phoneLocked(phone.Key), update{to: phone.Key, kind: KindInboxUpdate}
		rings := len(in.listed) > 0 && in.listed[len(in.listed)-1].listedAt > p.stored
		switch {
		case p.storing && !last:
			continue
		case rings && (len(in.listed) == 1 || ready(in.pace.next(0))): // a single request has nothing to wait for
			p.stored, p.storing, u.rings = in.version, true, slices.Clone(in.listed)
		case p.asks && ready(in.pace.livePaused):
		case !rings && p.shown < in.version && ready(in.pace.livePaused, in.pace.next(1)): // a new request goes before a withdrawal
		default:
			continue
		}
		in.pace.take(now)
		p.shown, p.answered, p.asks, p.last = in.version, p.asks && u.rings == nil, false, now
		u.body = in.listLocked()
		updates = append(updates, u)
	}
	return updates, due
}

func (in *Inbox) listLocked() InboxUpdate {
	list := InboxUpdate{Badge: len(in.listed)}
	for _, r := range slices.Backward(in.listed) {
		if r.approval != nil {
			list.Approvals = append(list.Approvals, *r.approval)
		} else {
			list.Clarifications = append(list.Clarifications, *r.clarification)
		}
	}
	return list
}

// storedResult notes what has become of a stored list.
func (in *Inbox) storedResult(u update, err error) {
	phones := in.Phones()
	in.change(func() {
		in.phoneLocked(u.to).storing = false
		for _, r := range u.rings {
			// A relay without acknowledgements may well have it; only an answer counts anyway.
			if err == nil || errors.Is(err, ErrUnconfirmed) {
				r.sent = true
				continue
			}
			r.refused[u.to] = err
			if err := r.refusal(phones); err != nil && !r.sent {
				in.settleLocked(r, Answer{}, err)
			}
		}
	})
}
