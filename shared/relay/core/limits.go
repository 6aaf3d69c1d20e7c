package core

import (
	"strings"
	"time"

	"blindpost/shared/settings"
)

// Limits are the settings of the core that can change while it runs; see [Env.SetLimits]. A zero value lifts a
// limit, except MessageTTL.
type Limits struct {
	// MailboxCap is the largest number of stored frames per member.
	MailboxCap int64
	// MessageTTL is how long a stored frame waits before it is dropped.
	MessageTTL time.Duration
	// WakeInterval is the shortest time between two wakes of one member.
	WakeInterval time.Duration
	// Silence is how long the relay waits for the pong or the acknowledgement that confirms a stored frame, before it
	// sends a push to a member that has a push token. 0 turns these pushes off.
	Silence time.Duration
	// ConnectionsPerIP is the number of connections that one address (IPv6: one
	// /64) may open per minute, ConnectionsPerSite that of an IPv6 /48.
	ConnectionsPerIP   int64
	ConnectionsPerSite int64
	// MessagesPerMinute is the number of messages per connection and minute.
	MessagesPerMinute int64
	// ControlPerMinute is the number of other frames per connection and minute.
	ControlPerMinute int64
	// Admission is who may create a group.
	Admission Admission
	// Quota is the setting quota, as a comma-separated list of rules. Package quota parses it.
	Quota string
}

// LimitsFrom reads the limits of the core.
func LimitsFrom(v settings.Values) Limits {
	return Limits{
		MailboxCap:         settings.MailboxCap.Of(v),
		MessageTTL:         settings.MessageTTL.Of(v),
		WakeInterval:       settings.PushWakeInterval.Of(v),
		Silence:            settings.PushSilence.Of(v),
		ConnectionsPerIP:   settings.ConnectionsPerIP.Of(v),
		ConnectionsPerSite: settings.ConnectionsPerSite.Of(v),
		MessagesPerMinute:  settings.MessagesPerMinute.Of(v),
		ControlPerMinute:   settings.ControlPerMinute.Of(v),
		Admission:          AdmissionFrom(v),
		Quota:              strings.Join(settings.Quota.Of(v), ","),
	}
}

// Admission says who may create a group.
type Admission struct {
	// Modes and Admitted are the settings admission and admitted, as comma-separated lists.
	Modes, Admitted string
}

// AdmissionFrom reads the settings of admission control.
func AdmissionFrom(v settings.Values) Admission {
	return Admission{Modes: strings.Join(settings.Admission.Of(v), ","), Admitted: strings.Join(settings.Admitted.Of(v), ",")}
}

// ModeOf returns the mode of admission for a protocol. An entry of Modes is either "protocol=mode", which wins, or
// a mode for all protocols. Without an entry, admission is open.
func (a Admission) ModeOf(dialect string) string {
	mode := settings.AdmissionOpen
	for entry := range strings.SplitSeq(a.Modes, ",") {
		if own, ok := strings.CutPrefix(entry, dialect+"="); ok {
			return own
		}
		if entry != "" && !strings.Contains(entry, "=") {
			mode = entry
		}
	}
	return mode
}

// indexedLimits adds the set of the ids in Admission.Admitted. Limits cannot hold a map, because it has to stay
// comparable.
type indexedLimits struct {
	Limits
	admitted map[string]bool
}

// Limits returns the limits in force.
func (e *Env) Limits() Limits { return e.limits.Load().Limits }

// SetLimits puts new limits in force at once.
func (e *Env) SetLimits(l Limits) {
	admitted := map[string]bool{}
	for id := range strings.SplitSeq(l.Admission.Admitted, ",") {
		admitted[id] = id != ""
	}
	e.limits.Store(&indexedLimits{l, admitted})
}

// Allowlisted reports whether Admission.Admitted names an id.
func (e *Env) Allowlisted(id string) bool { return e.limits.Load().admitted[id] }
