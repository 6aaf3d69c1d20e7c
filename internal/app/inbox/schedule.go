package inbox

import (
	"slices"
	"time"
)

// This file chooses the next messages within the budget, which is the relay's rate limit. An announcement tells a phone
// of new requests, a withdrawal tells it of ended ones, and a preview is the pushed excerpt of a long notification. Live
// messages reach only a connected phone; the relay stores the others.

// class is a kind of message, as far as the budget tells them apart.
type class int

const (
	classAnnouncement class = iota
	classReply
	classPreview
	classHighPriority // a notification of high priority
	classWithdrawal
	classNotification
)

// The shares of the relay's limit that some classes leave free for the more urgent ones.
const (
	shareKeptByHighPriority  = 0.05
	shareKeptByWithdrawals   = 0.1
	shareKeptByNotifications = 1.0 / 6
)

// schedule sends what the budget allows: first announcements and replies, then withdrawals, notifications and reminders.
// Within each class the phone that has waited longest goes first.
func (m *Machine) schedule(now time.Time) {
	phones := m.longestWaitingFirst()
	for _, next := range []func(time.Time, *phone) *Message{m.nextUrgent, m.nextWithdrawal, m.nextNotification, m.nextReminder} {
		// Each round gives every phone at most one message, until a round sends nothing.
		for sent := true; sent; {
			sent = false
			for _, p := range phones {
				// A later message would wait in the transport, where it could not be brought up to date.
				if p.storing != nil && m.stopped == nil {
					continue
				}
				if msg := next(now, p); msg != nil {
					m.send(now, p, msg)
					sent = true
				}
			}
			if sent {
				phones = m.longestWaitingFirst()
			}
		}
	}
}

func (m *Machine) longestWaitingFirst() []*phone {
	phones := slices.Clone(m.phones)
	slices.SortStableFunc(phones, func(a, b *phone) int { return a.lastServed.Compare(b.lastServed) })
	return phones
}

func (m *Machine) send(now time.Time, p *phone, msg *Message) {
	msg.To = p.key
	p.lastServed = now
	if !msg.Live {
		msg.Tag = m.tagFor(msg)
		p.storing = msg
		p.expectPush(now, msg)
	}
	for _, t := range msg.targets {
		t.message = msg
	}
	m.out.Send = append(m.out.Send, msg)
}

// trySpend spends the budget for one message, and reports false if the message may not leave yet.
func (m *Machine) trySpend(now time.Time, c class) bool {
	if m.stopped == nil && !m.dueOrSchedule(now, m.earliest(c)) {
		return false
	}
	m.budget.spend(now, c == classAnnouncement || c == classWithdrawal)
	return true
}

// earliest returns when a message of a class may leave.
func (m *Machine) earliest(c class) time.Time {
	phones := len(m.phones)
	switch c {
	case classAnnouncement:
		return latest(m.budget.next(phones, 0), m.budget.nextList(phones, 0))
	case classReply:
		return latest(m.budget.next(phones, 0), m.livePaused)
	case classPreview: // it completes a notification that has left, so it keeps nothing free
		return m.budget.next(phones, 0)
	case classHighPriority:
		return m.budget.next(phones, shareKeptByHighPriority)
	case classWithdrawal:
		return latest(m.budget.next(phones, shareKeptByWithdrawals), m.budget.nextList(phones, phones), m.livePaused)
	default:
		return m.budget.next(phones, shareKeptByNotifications)
	}
}

// nextUrgent returns a reply or an announcement. It alternates between them, so that neither starves the other.
func (m *Machine) nextUrgent(now time.Time, p *phone) *Message {
	order := []func(time.Time, *phone) *Message{m.nextReply, m.nextAnnouncement}
	if p.repliedLast {
		slices.Reverse(order)
	}
	for _, next := range order {
		if msg := next(now, p); msg != nil {
			p.repliedLast = msg.Live
			return msg
		}
	}
	return nil
}

// nextAnnouncement rings a phone for its new requests. The message is Transient, so a full mailbox drops it before any
// notification. The phone still learns of an open request from the list that it fetches, so the relay need not know which
// requests were withdrawn.
func (m *Machine) nextAnnouncement(now time.Time, p *phone) *Message {
	var shown, notices []*target
	for t := range m.requestsOf(p) {
		switch {
		case t.message != nil:
		case t.request.form == formNotice:
			notices = append(notices, t)
		case t.isListed():
			shown = append(shown, t)
		}
	}
	if len(shown)+len(notices) == 0 {
		return nil
	}
	if !m.trySpend(now, classAnnouncement) {
		return nil
	}
	msg := &Message{Transient: true, targets: shown}
	switch {
	case len(shown) == 0:
		msg.Kind = kindNotification
		msg.Body = m.notice(p, notices)
		msg.targets = notices
	case p.has(featureCards):
		msg.Kind = kindNew
		msg.Body = announce(now, p, shown)
	default:
		msg.Kind = kindInboxUpdate
		msg.Body = m.plainList(p, false)
	}
	msg.TTL = lifetime(now, msg.targets)
	return msg
}

// lifetime is how long the last of some requests stays open; 0 if one has no deadline.
func lifetime(now time.Time, targets []*target) (longest time.Duration) {
	for _, t := range targets {
		if t.call.deadline.IsZero() {
			return 0
		}
		longest = max(longest, t.call.deadline.Sub(now))
	}
	return longest
}

// nextReply sends a connected phone what it waits for: acknowledgements, the list, and bodies.
func (m *Machine) nextReply(now time.Time, p *phone) *Message {
	p.wants = slices.DeleteFunc(p.wants, func(w bodyRequest) bool { return m.fetchTarget(p, w) == nil })
	acks := slices.ContainsFunc(p.acks, (*ack).ready)
	owed := acks || p.needsList || len(p.wants) > 0
	if p.offline || m.holdsLive() || !owed {
		return nil
	}
	if !m.trySpendInTurn(now, classReply) {
		return nil
	}
	if acks && !p.has(featureCards) {
		return &Message{Live: true, Kind: kindAck, Body: plainAckOf(p.takeAcks(now, 1)[0])}
	}
	return m.liveState(now, p)
}

// nextWithdrawal tells a connected phone that requests have ended. It is live, so that it wakes nobody.
func (m *Machine) nextWithdrawal(now time.Time, p *phone) *Message {
	if p.offline || m.holdsLive() || !p.listChanged {
		return nil
	}
	if !m.trySpendInTurn(now, classWithdrawal) {
		return nil
	}
	return m.liveState(now, p)
}

// holdsLive reports whether live messages wait until the transport has caught up. Changes then merge into one list for
// each phone, instead of queueing a list each.
func (m *Machine) holdsLive() bool { return m.congested && m.stopped == nil }

func (m *Machine) liveState(now time.Time, p *phone) *Message {
	if p.has(featureCards) {
		return &Message{Live: true, Kind: kindState, Body: m.cardState(now, p)}
	}
	return &Message{Live: true, Kind: kindInboxUpdate, Body: m.plainList(p, true)}
}

// listSent notes that a phone is sent its whole list, and returns the requests of it, newest first.
func (m *Machine) listSent(p *phone, live bool) (list []*target) {
	p.listWasNeeded = live && p.needsList
	p.listWasLive = live
	p.needsList = false
	p.listChanged = false
	p.ended = nil
	for t := range m.targetsOf(p) {
		if t.isListed() {
			list = append(list, t)
		}
	}
	slices.Reverse(list)
	return list
}
