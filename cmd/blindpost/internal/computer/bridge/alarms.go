package bridge

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
	"blindpost/shared/settings"
)

// In ntfy, a delayed message replaces the pending one with the same sequence ID, so it arrives only when its sender
// stops renewing it. That makes a dead man's switch. The bridge stores the pending message as an alarm at the relay,
// and treats each renewal as a check-in, which restarts the alarm's timer.

// alarmKeeper is the part of [daemon.Client] that reaches the bridge's own alarms, and no others.
type alarmKeeper interface {
	CheckInBridged(context.Context, inbox.CheckIn, daemon.Options) error
	CancelBridged(context.Context, string, daemon.Options) error
}

// isCheckIn reports whether a request has both a delay and a sequence ID.
func (p parameters) isCheckIn() bool { return p.on("delay") && p["sequence-id"] != "" }

// readDelay reads a duration or a Unix time. ntfy also takes dates in English, whose time zone would be a guess.
func readDelay(text string, now time.Time) (time.Duration, *refusal) {
	delay, err := settings.ParseDuration(text)
	if unix, errOfUnix := strconv.ParseInt(text, 10, 64); errOfUnix == nil && unix >= now.Unix() {
		const farAway = 1 << 32 // seconds that fit into a duration
		delay = time.Duration(min(unix-now.Unix(), farAway)) * time.Second
	} else if err != nil {
		return 0, refuse(codeDelay, "invalid delay parameter: it must be a duration such as 5m, 26h or 2 days, or a Unix time in the future")
	}
	switch {
	case delay < inbox.MinWithin:
		return 0, refuse(codeShortDelay, "invalid delay parameter: it must be at least "+inbox.ShortDuration(inbox.MinWithin))
	case delay > inbox.MaxWithin:
		return 0, refuse(codeLongDelay, "invalid delay parameter: it must be at most "+inbox.ShortDuration(inbox.MaxWithin))
	}
	return delay, nil
}

// readWatchdog reads the webhook of an alert that always fires, such as Prometheus's Watchdog. The alarm rings when
// that alert stops arriving, so the alert's own text would mislead, and is not used.
func (m *message) readWatchdog(p parameters, body string) *refusal {
	if refused := (parameters{}).readAlerts(body); refused != nil {
		return refused
	}
	m.isResolved = readWebhook(body).status == resolved
	if p["message"] == "" && p["title"] == "" {
		p["message"] = "The alert that should always fire has stopped arriving."
	}
	return nil
}

func alarmName(topic, sequenceID string) string { return topic + "/" + sequenceID }

// checkIn returns nil when the relay has the alarm. There is no outbox for it, because an alarm that waits on this
// computer could not report the computer's death.
func (h *handler) checkIn(ctx context.Context, header http.Header, m *message) *refusal {
	if refused := allow(h.alarmLimiter, header); refused != nil {
		return refused
	}
	n := m.notification()
	whole := strings.TrimSpace(n.Title + "\n" + n.Body)
	text := readable.Cut(whole, daemon.MaxAlarmText, " … ")
	in := inbox.CheckIn{Name: alarmName(m.Topic, m.SequenceID), Within: m.delay, Text: text, Source: m.Topic, Repeat: h.repeat}
	if err := h.alarms.CheckInBridged(ctx, in, h.options()); err != nil {
		return failed(err, header)
	}
	if text != whole {
		m.leftOut = append(m.leftOut, "the middle of its text")
	}
	if m.Click != "" {
		m.leftOut = append(m.leftOut, "its link")
	}
	if len(m.leftOut) > 0 { // check-ins repeat for ever
		h.logCheckIn.Do(func() { h.logf("set an alarm without %s", strings.Join(m.leftOut, ", ")) })
	}
	return nil
}

// deletion is ntfy's answer to a delete.
type deletion struct {
	ID         string `json:"id"`
	SequenceID string `json:"sequence_id"`
	Time       int64  `json:"time"`
	Event      string `json:"event"`
	Topic      string `json:"topic"`
}

// cancel refuses a sequence ID without an alarm. ntfy would delete a notification instead, which the bridge cannot.
func (h *handler) cancel(ctx context.Context, header http.Header, t target) (any, *refusal) {
	if refused := (parameters{"topic": t.topic, "sequence-id": t.sequenceID}).check(); refused != nil {
		return nil, refused
	}
	if refused := allow(h.alarmLimiter, header); refused != nil {
		return nil, refused
	}
	err := h.alarms.CancelBridged(ctx, alarmName(t.topic, t.sequenceID), h.options())
	switch {
	case errors.Is(err, ipc.ErrNoSuchAlarm), errors.Is(err, ipc.ErrNoAlarms):
		return nil, unsupported("deleting a notification, and this sequence ID has no alarm")
	case err != nil:
		return nil, failed(fmt.Errorf("the alarm may still be set: %w", err), header)
	}
	return deletion{ID: newID(), SequenceID: t.sequenceID, Time: time.Now().Unix(), Event: "message_delete", Topic: t.topic}, nil
}
