package core

import (
	"cmp"
	"strings"
	"time"

	"blindpost/shared/settings"
)

// Limits are the settings of the core that can change while it runs; see [Env.SetLimits]. A zero value lifts a
// limit, except MessageTTL and Admission. Copies share their slices and maps, so replace those and never change them.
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
	// Admission is who may create a group. Its zero value is private.
	Admission Admission
	// Quota holds the rules of the setting quota. Package quota adds those of the operator.
	Quota []QuotaRule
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
		Quota:              ParseQuota(settings.Quota.Of(v)...),
	}
}

// QuotaRule is a parsed rule, with the text that the operator has written.
type QuotaRule struct {
	settings.QuotaRule
	Text string
}

// ParseQuota parses rules such as "family:members=5", and leaves out invalid ones.
func ParseQuota(texts ...string) (rules []QuotaRule) {
	for _, text := range texts {
		if rule, ok := settings.ReadQuotaRule(text); ok {
			rules = append(rules, QuotaRule{rule, text})
		}
	}
	return rules
}

// Admission says who may create a group.
type Admission struct {
	// Modes holds the mode of each protocol that has its own, and under "" that of all others.
	Modes map[string]string
	// Admitted holds the ids that the settings admit.
	Admitted []string
}

// AdmissionFrom reads the settings of admission control.
func AdmissionFrom(v settings.Values) Admission {
	return Admission{Modes: ParseModes(settings.Admission.Of(v)...), Admitted: settings.Admitted.Of(v)}
}

// ParseModes parses the entries of the setting admission. Each is either "protocol=mode" or a mode for all protocols.
func ParseModes(entries ...string) map[string]string {
	modes := map[string]string{}
	for _, entry := range entries {
		if protocol, mode, found := strings.Cut(entry, "="); found {
			modes[protocol] = cmp.Or(modes[protocol], mode)
		} else {
			modes[""] = entry
		}
	}
	return modes
}

// ModeOf returns the mode of admission for a protocol. Without a mode, a newcomer has to ask. Aelos is the exception:
// its token is signed with the operator's secret, and the relay stores nothing that tells a known organisation from a new one.
func (a Admission) ModeOf(dialect string) string {
	fallback := settings.AdmissionAsk
	if dialect == "aelos" {
		fallback = settings.AdmissionOpen
	}
	return cmp.Or(a.Modes[dialect], a.Modes[""], fallback)
}

// AdmitsAnybody reports whether a protocol in this mode serves unknown clients. Aelos never does, because it needs a token.
func AdmitsAnybody(dialect, mode string) bool {
	return mode == settings.AdmissionOpen && dialect != "aelos"
}

// OpenAdmission returns the admission of a relay that anybody may use.
func OpenAdmission() Admission { return Admission{Modes: ParseModes(settings.AdmissionOpen)} }

// indexedLimits adds an index of Admission.Admitted, which may hold many thousands of ids.
type indexedLimits struct {
	Limits
	admitted map[string]bool
}

// Limits returns the limits in force.
func (e *Env) Limits() Limits { return e.limits.Load().Limits }

// SetLimits puts new limits in force at once.
func (e *Env) SetLimits(l Limits) {
	admitted := map[string]bool{}
	for _, id := range l.Admission.Admitted {
		admitted[id] = true
	}
	e.limits.Store(&indexedLimits{l, admitted})
}

// Allowlisted reports whether Admission.Admitted names an id.
func (e *Env) Allowlisted(id string) bool { return e.limits.Load().admitted[id] }
