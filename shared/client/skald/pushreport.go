package skald

import "blindpost/shared/dialect/skald/skaldpb"

// PushReport says what became of an attempt to wake a client; see [AgentConfig.ReportPushes]. The message stays in
// the mailbox whatever the outcome. A report names no message, may come before [Receipt.Wait] returns, and is lost
// if the agent is not connected.
type PushReport struct {
	Client  PublicKey
	Outcome PushOutcome
	// Reason is the push service's word for a failure, such as "BadJwtToken". It may be empty.
	Reason string
}

func (PushReport) event() {}

// PushOutcome is the result of a push.
type PushOutcome string

// The outcomes. After any but PushAccepted, do not expect the phone to ring.
const (
	PushAccepted   PushOutcome = "accepted"    // the push service has taken the push
	PushNoToken    PushOutcome = "no_token"    // the client has named no token or subscription
	PushNoProvider PushOutcome = "no_provider" // the relay cannot push to that kind of token
	PushTokenGone  PushOutcome = "token_gone"  // the push service has declared the token dead
	PushFailed     PushOutcome = "failed"      // the attempt has failed, and the relay may try again
)

func pushOutcomeOf(state skaldpb.PushState) PushOutcome {
	switch state {
	case skaldpb.PushState_PUSH_STATE_READY:
		return PushAccepted
	case skaldpb.PushState_PUSH_STATE_NO_TOKEN:
		return PushNoToken
	case skaldpb.PushState_PUSH_STATE_NO_PROVIDER:
		return PushNoProvider
	case skaldpb.PushState_PUSH_STATE_GONE:
		return PushTokenGone
	}
	return PushFailed
}

// ReportsPushes reports whether the relay of the last connection sends a [PushReport] for each push. It is
// false without [AgentConfig.ReportPushes], and with a relay that lacks the extension.
func (a *Agent) ReportsPushes() bool { return a.reportPushes && a.lastAdmission().reports }

// wantsReports reports whether an inbox or the application listens to the relay's reports.
func (m *member) wantsReports() bool { return m.onReport != nil || m.reportPushes }

// handleReport passes a report of the relay on to those who listen.
func (l *link) handleReport(f *skaldpb.RelayFrame) error {
	if l.m.onReport != nil {
		l.q.push(task(func() { l.m.onReport(f.GetClientStates()) }), sizeOf(f))
	}
	clients := f.GetClientStates().GetClients()
	if !l.m.reportPushes || len(clients) == 0 {
		return nil
	}
	state := clients[0] // a report lists one client
	key, err := ParsePublicKey(state.GetKey())
	if err != nil {
		return l.protocolFault(err)
	}
	report := PushReport{Client: key, Outcome: pushOutcomeOf(state.GetPush())}
	if report.Outcome != PushAccepted { // the relay keeps the last reason after a recovery
		report.Reason = newRelayError("", state.GetReason(), false).Message
	}
	l.q.push(report, 0)
	return nil
}
