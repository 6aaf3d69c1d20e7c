package scenarios

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
	"blindpost/shared/standalone"
)

// An agent can ask the relay for "client states": whether each phone is online, and whether pushes reach it.
// It then also gets an unsolicited report on the outcome of each push.

const (
	ready   = skaldpb.PushState_PUSH_STATE_READY
	noToken = skaldpb.PushState_PUSH_STATE_NO_TOKEN
	gone    = skaldpb.PushState_PUSH_STATE_GONE
	failing = skaldpb.PushState_PUSH_STATE_FAILING
)

// connectAsking connects the agent, which asks for the states of its clients.
func (h *namespace) connectAsking() (*ackingPeer, *skaldpb.AuthOk) {
	p := h.agent.dial()
	auth := h.agent.AsAgent()
	auth.Acks = true
	auth.ClientStates = true
	p.Login(h.agent, auth)
	return &ackingPeer{peer: p}, p.want("AuthOk").GetAuthOk()
}

func statesCommand() *skaldpb.Entry {
	return &skaldpb.Entry{Frame: &skaldpb.RelayFrame{ClientStates: &skaldpb.ClientStates{}}}
}

// stateOf asks for the states, and returns that of a phone; nil if the relay does not know it.
func (a *ackingPeer) stateOf(phone *member) *skaldpb.ClientState {
	a.w.T.Helper()
	states := a.exchange(a.wrap(statesCommand()), "ok")[0].GetAnswer().GetClientStates()
	if states.GetNowMs() != uint64(time.Now().UnixMilli()) || states.GetAfterPush() {
		a.w.T.Errorf("the client states are %v, want the current time and no AfterPush", states)
	}
	for _, s := range states.GetClients() {
		if bytes.Equal(s.GetKey(), phone.Pub) {
			return s
		}
	}
	return nil
}

// sendForReport stores a message and returns the report on its push, which may overtake the result.
func (a *ackingPeer) sendForReport(phone *member) (state *skaldpb.ClientState) {
	a.w.T.Helper()
	a.send(a.wrap(stored(phone, a.w.message(50), a.envelopes+1, 0)))
	for next := a.next(); next != nil; next = a.next() {
		if next.frame.GetClientStates() != nil {
			state = a.reportIn(next.frame, phone)
		}
	}
	return state
}

func (a *ackingPeer) reportIn(f *skaldpb.RelayFrame, phone *member) *skaldpb.ClientState {
	a.w.T.Helper()
	r := f.GetClientStates()
	if !r.GetAfterPush() || len(r.GetClients()) != 1 || !bytes.Equal(r.GetClients()[0].GetKey(), phone.Pub) || f.GetDelivery() != nil {
		a.w.T.Fatalf("got %s, want a report", rawpeer.Describe(f))
	}
	return r.GetClients()[0]
}

func (w *world) wantState(s *skaldpb.ClientState, state skaldpb.PushState, reason string) {
	w.T.Helper()
	if s.GetPush() != state || s.GetReason() != reason || (s.GetFailedAtMs() != 0) != (reason != "") {
		w.T.Fatalf("the state is %v, want %v with the reason %q", s, state, reason)
	}
}

func TestClientStatesNameEveryAuthorisedClient(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, plain := w.namespaceWith(2)
		awake := h.phones[0]
		asleep := h.phones[1]
		mute := h.phone()
		pending := h.phone()
		mute.Token = ""
		h.pair(plain, mute)
		pending.dialPairing(h.openWindow(plain, 0, 300)).WantAuthOk(h.ns)
		plain.WantClientPaired(pending)
		asleep.connect().close()
		left := time.Now()
		p := awake.connectAcking()
		w.Sleep(time.Minute)
		agent, ok := h.connectAsking()
		agent.WantClientPaired(pending)
		if !ok.GetClientStates() || ok.GetMessageLimit() != 1 {
			t.Errorf("AuthOk has %v, want client states and a message limit of 1", ok)
		}
		// The command spends nothing of the one message that the limit allows.
		if s := agent.stateOf(awake); !s.GetOnline() || s.GetLastContactMs() != uint64(time.Now().UnixMilli()) {
			t.Errorf("the connected phone has %v, want it online with contact now", s)
		}
		if s := agent.stateOf(asleep); s.GetOnline() || s.GetLastContactMs() != uint64(left.UnixMilli()) {
			t.Errorf("the sleeping phone has %v, want it offline with its last contact when it left", s)
		}
		if s := agent.stateOf(pending); s != nil {
			t.Errorf("the pending phone has %v, want no state", s)
		}
		w.wantState(agent.stateOf(asleep), ready, "")
		w.wantState(agent.stateOf(mute), noToken, "")
		w.wantState(agent.sendForReport(mute), noToken, "")
		p.exchange(p.wrap(statesCommand()), "bad_request")
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 1 })
}

func TestAFailureIsReportedAndOutlivesTheRecovery(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, _ := w.namespaceWith(1)
		agent, _ := h.connectAsking()
		phone := h.phones[0]
		w.wantState(agent.sendForReport(phone), ready, "")
		w.Pushes.FailNext(&push.Failure{Cause: push.Suspended, Provider: "APNs", Reason: "BadJwtToken", After: time.Minute})
		w.wantState(agent.sendForReport(phone), failing, "BadJwtToken")
		w.wantState(agent.stateOf(phone), failing, "BadJwtToken")
		w.Sleep(2 * time.Minute)
		w.wantState(agent.reportIn(agent.want("the report on the retry"), phone), ready, "BadJwtToken")

		w.Restart()
		agent, _ = h.connectAsking()
		w.wantState(agent.stateOf(phone), ready, "BadJwtToken")
		phone.Token += "-new"
		phone.connect().close()
		w.wantState(agent.stateOf(phone), ready, "")
	})
}

func TestAnUnchangedFailureIsReportedButNotWritten(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, _ := w.namespaceWith(1)
		agent, _ := h.connectAsking()
		w.Pushes.Answer(func(push.Notification) error {
			return &push.Failure{Cause: push.Suspended, Provider: "APNs", Reason: "BadJwtToken", After: time.Hour}
		})
		first := agent.sendForReport(h.phones[0]).GetFailedAtMs()
		w.Sleep(time.Second)
		second := agent.sendForReport(h.phones[0]).GetFailedAtMs()
		stored := agent.stateOf(h.phones[0]).GetFailedAtMs()
		if second != first+1000 || stored != first {
			t.Errorf("the reports name %d and %d, the table %d; want the reports 1000 ms apart, and the first time in the table", first, second, stored)
		}
	})
}

func TestAnAgentThatDoesNotAskGetsNoReports(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWith(1)
		if _, ok := h.connectAsking(); ok.GetMessageLimit() != math.MaxUint32 {
			t.Errorf("without a limit AuthOk has %v, want the message limit MaxUint32", ok)
		}
		if s := h.agent.connectAcking().sendForReport(h.phones[0]); s != nil {
			t.Errorf("the next connection gets %v, want no report", s)
		}
		if ok := h.agent.authenticate().want("AuthOk").GetAuthOk(); ok.GetMessageLimit() != 0 || ok.GetClientStates() {
			t.Errorf("a published agent gets %v, want neither a message limit nor client states", ok)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}

func TestARelayWithoutAProviderSaysSoBeforeAnyPush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, _ := w.namespaceWith(1)
		agent, _ := h.connectAsking()
		w.wantState(agent.stateOf(h.phones[0]), skaldpb.PushState_PUSH_STATE_NO_PROVIDER, "")
		w.wantState(agent.sendForReport(h.phones[0]), skaldpb.PushState_PUSH_STATE_NO_PROVIDER, "")
	}, func(c *standalone.Config) { c.Pusher = push.ByPlatform{} })
}

func TestASilentPhoneIsNotOnline(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, plain := w.namespaceWith(0)
		phone := h.phone()
		phone.Token = ""
		h.pair(plain, phone)
		phone.connectAcking()
		agent, _ := h.connectAsking()
		if s := agent.sendForReport(phone); s != nil {
			t.Errorf("got the report %v before the acknowledgement was due, want none", s)
		}
		w.Sleep(10 * time.Second)
		for _, s := range []*skaldpb.ClientState{agent.reportIn(agent.want("a report"), phone), agent.stateOf(phone)} {
			w.wantState(s, noToken, "")
			if s.GetOnline() {
				t.Errorf("the silent phone has the state %v, want it offline", s)
			}
		}
	})
}

func TestADeadSubscriptionIsNotStoredAgain(t *testing.T) {
	web := &bubble.Provider{}
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWith(1)
		phone := h.phones[0]
		offer := func(wantGone bool) {
			t.Helper()
			p, ok := phone.connectBrowser()
			if ok.GetWebPushGone() != wantGone || strings.Contains(ok.GetWebPushError(), "status 410") != wantGone {
				t.Fatalf("AuthOk has %v, want the subscription reported as gone: %t", ok, wantGone)
			}
			p.close()
		}
		phone.subscribe("push.example")
		offer(false)
		agent, _ := h.connectAsking()
		web.FailNext(fmt.Errorf("%w: %w", push.ErrTokenGone, &push.Failure{Provider: "Web Push", Reason: "status 410"}))
		w.wantState(agent.sendForReport(phone), gone, "status 410")
		offer(true)
		w.wantState(agent.sendForReport(phone), gone, "status 410")

		h.phones = nil
		h.pair(h.agent.connect(), phone) // with the dead subscription
		offer(true)
		if got := web.Take(); len(got) != 1 {
			t.Errorf("%d pushes to a dead subscription, want only the first", len(got))
		}
		phone.subscribe("push.example")
		offer(false)
		agent, _ = h.connectAsking()
		agent.envelopes = 10 // its ids go on
		w.wantState(agent.sendForReport(phone), ready, "")
	}, recordingWeb(web))
}

// Apple and Google accept a token again when the app is installed again.
func TestANativeTokenMayComeBack(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWith(1)
		agent, _ := h.connectAsking()
		w.Pushes.FailNext(push.ErrTokenGone)
		w.wantState(agent.sendForReport(h.phones[0]), gone, "push token is gone")
		h.phones[0].connect().close()
		w.wantState(agent.sendForReport(h.phones[0]), ready, "push token is gone")
	})
}
