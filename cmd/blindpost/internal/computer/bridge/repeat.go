package bridge

import (
	"encoding/json"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/app/inbox"
)

// readAlertGroup records which group of alerts a body is about, and whether they are resolved. It does nothing unless
// the body is a webhook of Alertmanager or Grafana.
func (m *message) readAlertGroup(topic, body string) {
	if !strings.HasPrefix(body, "{") || !json.Valid([]byte(body)) {
		return
	}
	hook := readWebhook(body)
	if hook.groupKey != "" || hook.ruleID != "" {
		m.alertGroup = daemon.RepeatGroup("alerts", topic, hook.orgID, hook.groupKey, hook.ruleID)
	}
	if m.alertGroup != "" || hook.alerts != "" {
		m.isResolved = hook.status == resolved || hook.state == "ok"
	}
}

// setRepeats applies --repeat to a message. Each webhook describes its whole group of alerts, so it ends the repeats
// of the group's earlier ones.
func (h *handler) setRepeats(o *daemon.Options, m *message, priority string) {
	if h.repeat == 0 {
		return
	}
	o.RepeatGroup = m.alertGroup
	if priority == inbox.PriorityHigh && !m.isResolved {
		o.Repeat = h.repeat
	}
}
