package skald

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// answerEnvelope answers each entry of a frame's envelope, if it has one. refuse returns nil to accept a message.
func answerEnvelope(p *fakePeer, f *skaldpb.RelayFrame, refuse func(*skaldpb.Message) *skaldpb.RelayFrame) {
	if f.GetEnvelope() == nil {
		return
	}
	results := &skaldpb.Results{Envelope: f.GetEnvelope().GetNumber()}
	for _, entry := range f.GetEnvelope().GetEntries() {
		answer := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthorizeOk{AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: 1}}}
		if m := entry.GetFrame().GetMessage(); m != nil {
			answer = refuse(m)
		}
		results.Results = append(results.Results, &skaldpb.Result{Answer: answer})
	}
	p.out <- &skaldpb.RelayFrame{Results: results}
}

// spentView is an agent or a client whose relay refuses live messages, after a round trip of 300 ms.
type spentView struct {
	*member
	*recorder
	peer PublicKey
	// refusal is the text of the relay's refusal, or empty if it accepts live messages.
	refusal           atomic.Value
	refused, accepted atomic.Int64
}

const quotaRefusal = "the quota messages-per-day is used up"

var awayPhone = PublicKey{7}

func (v *spentView) judge(m *skaldpb.Message) *skaldpb.RelayFrame {
	if PublicKey(m.GetPeer()) == awayPhone { // the relay says so before it looks at the quota
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PeerOffline{PeerOffline: &skaldpb.PeerOffline{Peer: m.GetPeer()}}}
	}
	text := v.refusal.Load().(string)
	if !m.GetLive() || text == "" {
		v.accepted.Add(1)
		return nil
	}
	v.refused.Add(1)
	f := errorFrame(CodeRateLimited)
	f.GetError().Message = text
	return f
}

// stream sends ten live messages a second, and ignores the refusals.
func (v *spentView) stream(d time.Duration) (sent int64) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		mustDo(v.t, v.send(v.t.Context(), v.peer, note(v.t, "reading"), true, nil))
		sent++
	}
	return sent
}

func forSpentViews(t *testing.T, test func(t *testing.T, v *spentView)) {
	for _, role := range []Role{RoleAgent, RoleClient} {
		t.Run(role.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newSpentView(t, role)) })
		})
	}
}

func newSpentView(t *testing.T, role Role) *spentView {
	r := newPipeRelay(t)
	agent, client := r.pair(t, nil, nil)
	v := &spentView{member: agent.member, recorder: agent.recorder, peer: client.id.PublicKey()}
	if role == RoleClient {
		v = &spentView{member: client.member, recorder: client.recorder, peer: agent.id.PublicKey()}
	}
	v.refusal.Store(quotaRefusal)
	r.misbehave(hooks{acks: true, agentAcks: true, text: true, intercept: func(p *fakePeer, f *skaldpb.RelayFrame) bool {
		time.AfterFunc(300*time.Millisecond, func() { answerEnvelope(p, f, v.judge) })
		return true
	}})
	v.rest()
	v.Reconnect()
	next[Connected](t, v.recorder)
	time.Sleep(time.Second)
	return v
}

func TestAViewThatIgnoresRefusalsIsRarelyRefusedByTheRelay(t *testing.T) {
	forSpentViews(t, func(t *testing.T, v *spentView) {
		sent := v.stream(time.Second)
		first := v.refused.Load()
		sent += v.stream(2 * time.Minute)
		// The relay shuts out a member that it refuses more often than every 8 s.
		if got := v.refused.Load() - first; got == 0 || got > 120/8 {
			t.Errorf("the relay has refused %d messages in two minutes, want 1 to %d", got, 120/8)
		}

		alert, err := v.submit(t.Context(), v.peer, note(t, "alert"), nil)
		mustDo(t, err)
		if err := alert.Wait(t.Context()); err != nil {
			t.Errorf("Wait for a stored message = %v, want nil", err)
		}
		var faults int64
		for _, fault := range ofType[Fault](v.rest()) {
			if CauseOf(fault.Err) == CauseDailyQuota {
				faults++
			}
		}
		if faults != sent {
			t.Errorf("%d live messages have caused %d faults of the daily quota, want one each", sent, faults)
		}
	})
}

func TestAPhoneThatIsAwayDoesNotEndTheRefusal(t *testing.T) {
	forSpentViews(t, func(t *testing.T, v *spentView) {
		streamToBoth := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); {
				mustDo(t, v.SendSealed(t.Context(), awayPhone, Sealed{Ciphertext: make([]byte, TagSize)}, true))
				v.stream(time.Millisecond)
				v.rest()
			}
		}
		streamToBoth(time.Second)
		first := v.refused.Load()
		streamToBoth(time.Minute)
		if got := v.refused.Load() - first; got == 0 || got > 60/8 {
			t.Errorf("the relay has refused %d messages in a minute, want 1 to %d", got, 60/8)
		}
	})
}

func TestAViewGoesOnOnceItsQuotaIsRenewed(t *testing.T) {
	forSpentViews(t, func(t *testing.T, v *spentView) {
		v.stream(time.Second)
		v.refusal.Store("")
		v.stream(2 * refusedLivePause)
		time.Sleep(time.Second)
		before := v.accepted.Load()
		sent := v.stream(5 * time.Second)
		time.Sleep(time.Second)
		if got := v.accepted.Load() - before; got != sent {
			t.Errorf("the relay has accepted %d live messages, want all %d", got, sent)
		}
	})
}

func TestOnlyADailyQuotaHoldsBackLiveMessages(t *testing.T) {
	forSpentViews(t, func(t *testing.T, v *spentView) {
		v.refusal.Store("too many messages")
		sent := v.stream(5 * time.Second)
		time.Sleep(time.Second)
		if got := v.refused.Load(); got != sent {
			t.Errorf("%d live messages have reached the relay, want all %d", got, sent)
		}
	})
}

func TestAProbeDecidesWhetherLiveMessagesPass(t *testing.T) {
	refusal := newRelayError(CodeRateLimited, quotaRefusal, false)
	start := time.Now()
	for _, c := range []struct {
		name      string
		answer    func(*liveQuota, time.Time)
		passAfter time.Duration
	}{
		{"accepted", func(q *liveQuota, now time.Time) { q.answered(firstPeer, nil, now) }, 0},
		{"unanswered", func(*liveQuota, time.Time) {}, refusedLivePause},
	} {
		var q liveQuota
		q.answered(firstPeer, refusal, start)
		q.answered(firstPeer, nil, start) // a smaller message has fitted into the rest of bytes-per-day
		probed := start.Add(refusedLivePause)
		if early, probe, second := q.tryPass(firstPeer, probed.Add(-1)), q.tryPass(firstPeer, probed), q.tryPass(firstPeer, probed); early == nil || probe != nil || second == nil {
			t.Errorf("tryPass around the end of the pause = %v, %v, %v, want nil only for the second", early, probe, second)
		}
		c.answer(&q, probed)
		for range 2 {
			if err := q.tryPass(firstPeer, probed.Add(c.passAfter)); err != nil {
				t.Errorf("tryPass %v after a probe that was %s = %v, want nil", c.passAfter, c.name, err)
			}
		}
	}
}

func TestAnotherRecipientProbesIfTheViewHasEndedForTheFirst(t *testing.T) {
	var q liveQuota
	start := time.Now()
	q.answered(firstPeer, newRelayError(CodeRateLimited, quotaRefusal, false), start)
	if err := q.tryPass(awayPhone, start.Add(2*refusedLivePause)); err != nil {
		t.Errorf("tryPass for another recipient after two pauses = %v, want nil", err)
	}
}
