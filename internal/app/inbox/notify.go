package inbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file begins and ends the call for a notification, which has one target for each phone. A text that is too long
// for a push is stored without one, and a shortened preview is pushed after it.

// cancelWait is how long a cancelled notification waits to hear whether it had left.
const cancelWait = 500 * time.Millisecond

// Notify begins a notification. A queued one has no deadline but [MaxQueuedAge].
func (m *Machine) Notify(now, deadline time.Time, n Notification, options Options) (*Call, error) {
	// A larger one would go compressed, which not every phone reads. Some phones get the Label as its title.
	largest := n
	largest.Title = cmp.Or(n.Title, m.cfg.Label)
	size := largest.Size()
	switch url := strings.ToLower(n.URL); {
	case size > MaxNotification:
		return nil, fmt.Errorf("%w: the notification is %d bytes, but the limit is %d", ErrTooLarge, size, MaxNotification)
	case url != "" && !strings.HasPrefix(url, "https://") && !strings.HasPrefix(url, "http://"):
		return nil, errors.New("the link of a notification must begin with https:// or http://")
	case options.Repeat != 0 && (options.Repeat < MinRepeat || options.Repeat > MaxRepeat):
		return nil, fmt.Errorf("the repeat interval must be from %v to %v", MinRepeat, MaxRepeat)
	}
	if options.alarmEnd.End != "" {
		size += len(encode(options.alarmEnd))
	}
	m.notes++
	id := cmp.Or(options.ID, m.cfg.RunID+"."+strconv.Itoa(m.notes))
	c := &Call{options: options, note: newNote(n, id, size)}
	if options.Queue {
		return m.enqueue(now, c)
	}
	return m.begin(now, deadline, c), nil
}

// noteStored handles the result of a message with notifications.
func (m *Machine) noteStored(now time.Time, p *phone, msg *Message, r Result) {
	if r.Err != nil && !r.Unacknowledged {
		if !r.Unknown && msg.Kind != kindPreview {
			m.releaseNumbers(p, msg)
		}
		m.requeue(now, p, msg, r.Err)
		return
	}
	p.refusedTries = 0
	for _, t := range msg.targets {
		if t.call.options.Queue {
			m.out.Save = true
		}
		if msg.Kind != kindPreview {
			m.endEarlierRepeats(t)
			m.addReminder(now, t)
		}
		if msg.preview != nil { // the relay has the text without a push, and the preview rings for it
			t.message = nil
			t.result = nil
			t.note.beginPreview()
		}
	}
	p.preview = msg.preview
}

// receiveReceipt handles a phone's confirmation that it has stored notifications. Their calls stop waiting for a push to
// it.
func (m *Machine) receiveReceipt(p *phone, in Payload) {
	var received struct {
		Notes []string `json:"notes"`
	}
	_ = json.Unmarshal(in.Body, &received) // what cannot be read was not received
	for t := range m.targetsOf(p) {
		if t.call.note != nil && slices.Contains(received.Notes, t.call.note.id) {
			m.settle(t, false)
		}
	}
}

// reviewNote ends a notification's call once the relay has answered for every phone and the outcome of each push is
// known, or shortly after the call is cancelled.
func (m *Machine) reviewNote(now time.Time, c *Call) {
	allHaveResults := c.all(func(t *target) bool { return t.result != nil })
	if !allHaveResults && m.connectTimedOut(now, c) {
		m.Cancel(now, c, m.notConnected())
	}
	if c.cancelled != nil {
		m.cancelInFlight(c)
		if m.stopped != nil || !c.any((*target).inFlight) || m.dueOrSchedule(now, c.cancelledAt.Add(cancelWait)) {
			m.endNote(c)
		}
		return
	}
	_ = m.warn(now, c) // send it even if RequirePush cannot be met; endNote reports that error
	if allHaveResults && c.all(func(t *target) bool { return m.pushKnown(now, t) }) {
		m.endNote(c)
	}
}

// warnOfUnconfirmedPush is for a notification that the relay has, but whose call ends before all is known about its push.
func (m *Machine) warnOfUnconfirmedPush(t *target) {
	c := t.call
	p := t.phone
	if t.refused() { // its preview
		m.addWarning(c, t.refusal())
		return
	}
	if t.result == nil {
		m.addWarning(c, Warning{Problem: Delayed, Phone: p.key})
	}
	if c.options.RequirePush && t.push != pushSettled {
		m.addWarning(c, Warning{Problem: PushUnknown, Phone: p.key})
	}
}

// endNote ends a notification's call, which succeeds only if the relay has accepted it for every phone. An error matches
// ErrUnknown if the notification may still arrive.
func (m *Machine) endNote(c *Call) {
	var errs []error
	// anySent becomes true if the notification was sent to the relay for any phone.
	anySent := false
	for _, t := range c.targets {
		var err error
		switch r := t.result; {
		case t.note.isPreviewed() || (r != nil && r.Err == nil):
			m.warnOfUnconfirmedPush(t)
			m.forgetNumber(t)
			anySent = true
			continue
		case r != nil && !errors.Is(r.Err, ErrCancelled):
			err = r.Err
			anySent = true
			if r.Unknown {
				err = unknown{err}
			}
		case t.inFlight() || (r != nil && r.Unknown):
			err = unknown{m.unsent(c)}
			anySent = true
		default:
			err = m.unsent(c)
		}
		errs = append(errs, &PhoneError{Phone: t.phone.key, Err: err})
	}
	switch {
	case !anySent:
		m.end(c, m.unsent(c))
	case len(errs) > 0:
		m.end(c, errors.Join(errs...))
	default:
		err := c.requirePush()
		if err != nil {
			err = unknown{err} // the relay keeps it, and the phone gets it when the app is opened
		}
		m.end(c, err)
	}
}
